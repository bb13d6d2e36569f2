"""The page Datacenter → Options."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

from datacenter.options.tables import COMPATIBILITY, GENERAL
from datacenter.sheets.tab import Room

ROOM = Room("options", _("Options"), "options-sheet", {each.name: each for each in (GENERAL, COMPATIBILITY)})
