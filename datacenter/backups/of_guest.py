"""What a guest's own page shows of this."""

from __future__ import annotations

from dataclasses import replace

from django.utils.translation import gettext_noop as _

from datacenter.backups import archives, assign, guests
from datacenter.sheets.tables import TILES, EmptyState, TableView

TABLES: tuple[TableView, ...] = (
    TableView(
        "standing", _("Status"), guests.COLUMNS, guests.rows, template=TILES,
        row_actions=(assign.ASSIGN, guests.DRILL_NOW, guests.PRUNE, guests.EXCUSE, guests.INCLUDE),
    ),
    replace(
        archives.ARCHIVES, columns=archives.COLUMNS, actions=(guests.BACK_UP,),
        empty=EmptyState("backup", _("No backups"),
                         _("Back up this guest now, or add a job under Datacenter → Backup.")),
    ),
)  # fmt: skip
