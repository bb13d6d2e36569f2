"""The pages Datacenter → Storage and Datacenter → Images."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

from datacenter.sheets.tab import Room
from datacenter.storage.library import LIBRARY
from datacenter.storage.sheets import STORAGES

ROOM = Room("storage", _("Storage"), "storage-sheet", {STORAGES.name: STORAGES}, about="@storages")
IMAGES = Room("images", _("Images"), "images-sheet", {LIBRARY.name: LIBRARY}, about="@storages")
