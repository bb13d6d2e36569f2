"""Permission checks that depend on a backup."""

from __future__ import annotations

from typing import Any

from cluster.access.names import ROOT
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read
from cluster.storage.definition import Storage

PROTECTED_MAX = 5  # per guest, for users without Datastore.Allocate


def may_see_backups(rights: Rights, user: str, guest_id: int) -> bool:
    return bool(rights.held(user, f"/vms/{guest_id}").keys() & {"VM.Audit", "VM.Backup"})


def demand_backup(rights: Rights, user: str, volume: str) -> None:
    """Only root may name a backup by its path."""
    if volume.startswith("/"):
        rights.demand_root(user)
    else:
        demand_read(rights, user, volume)


def check_protectable(rights: Rights, user: str, storage: Storage, backups: list[dict[str, Any]]) -> None:
    """Raises Conflict if a guest with these backups may not protect another one."""
    usual = -1 if rights.may(user, f"/storage/{storage.name}", "Datastore.Allocate") or user == ROOT else PROTECTED_MAX
    setting = storage.properties.get("max-protected-backups", "")
    limit = int(setting) if setting.removeprefix("-").isdecimal() else usual
    if 0 <= limit <= sum(each["protected"] for each in backups):
        raise Conflict(Message("A guest may have {limit} protected backups on {name}.", limit=limit, name=storage.name))
