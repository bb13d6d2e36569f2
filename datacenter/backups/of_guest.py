"""What a guest's own page shows of this."""

from __future__ import annotations

from dataclasses import replace

from django.utils.translation import gettext_noop as _

from datacenter.backups import archives, guests
from datacenter.sheets.sheet import Sheet

SHEETS: tuple[Sheet, ...] = (
    Sheet(
        "standing", _("Status"), "restore", guests.COLUMNS, guests.rows, ("", ""),
        of_row=(guests.DRILL_NOW, guests.PRUNE, guests.EXCUSE, guests.INCLUDE),
    ),
    replace(
        archives.ARCHIVES, columns=archives.COLUMNS, acts=(guests.BACK_UP,),
        empty=(_("No backups"), _("Back up this guest now, or add a job under Datacenter → Backup.")),
    ),
)  # fmt: skip
