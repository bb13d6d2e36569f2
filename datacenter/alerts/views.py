"""The pages below Datacenter → Alerts, one for each sheet, and their dialogs."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

from datacenter.alerts.sheets import SHEETS
from datacenter.sheets.tab import Room

ROOM = Room("alerts", _("Alerts"), "alerts-sheet", SHEETS, about="@events")
