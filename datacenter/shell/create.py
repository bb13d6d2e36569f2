"""The entries of the header's Create menu other than guests. Each opens its page and then the dialog on it."""

from __future__ import annotations

from dataclasses import dataclass

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from datacenter.backups.jobs import JOBS
from datacenter.networks.interfaces import INTERFACES
from datacenter.networks.vnets import VNETS
from datacenter.permissions.people import USERS
from datacenter.permissions.pools import POOLS
from datacenter.sheets.privileges import Privileges
from datacenter.storage.library import DOWNLOAD, LIBRARY, UPLOAD

# Label, icon, URL name of the page, its table, and the table's action.
ENTRIES = (
    (_("Download image"), "download", "images-sheet", LIBRARY, DOWNLOAD.name),
    (_("Upload image"), "upload", "images-sheet", LIBRARY, UPLOAD.name),
    (_("Create bridge"), "network", "networks-sheet", INTERFACES, "add-bridge"),
    (_("Create guest network"), "network", "networks-sheet", VNETS, "create"),
    (_("Add backup job"), "backup", "backup-sheet", JOBS, "add"),
    (_("Add pool"), "folder", "permissions-sheet", POOLS, "add"),
    (_("Add user"), "user", "permissions-sheet", USERS, "add"),
)


@dataclass(frozen=True, slots=True)
class Entry:
    label: str
    icon: str
    page: str
    dialog: str


def entries(privs: Privileges) -> list[Entry]:
    """Those that the user has the permissions for."""
    found = []
    for label, icon, view, table, name in ENTRIES:
        action, page = table.action(name), reverse(view, args=[table.name])
        if action is not None and action.guard.allows(privs, {}):
            found.append(Entry(label, icon, page, f"{page}/{name}"))
    return found
