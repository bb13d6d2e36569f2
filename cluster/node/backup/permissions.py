"""Permission checks that depend on a backup. A restore must not grant settings that the user could not set directly."""

from __future__ import annotations

from typing import Any

from cluster.access.names import ROOT
from cluster.backup.contents import Restored, is_harmless
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import volume_of
from cluster.guests.id_maps import id_map
from cluster.guests.keys import Kind, is_drive, is_mount
from cluster.guests.privileges import ROOT_KEYS, privilege_for, storage_of_new
from cluster.guests.properties import parse_properties
from cluster.message import Message
from cluster.node.access.guest_settings import demand_host_resources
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


def demand_restore(rights: Rights, user: str, guest_id: int | None, given: Values, *, is_there: bool) -> None:
    path = f"/vms/{guest_id}" if guest_id is not None else "/vms"
    rights.demand(user, path, "VM.Allocate", *(["VM.Backup"] if is_there else []), one_is_enough=True)
    for key in given if is_there else ():
        rights.demand(user, path, "VM.Allocate", privilege_for(key), one_is_enough=True)


def filter_config(rights: Rights, user: str, plan: Restored, given: Values, before: GuestConfig | None) -> None:
    """Drops the settings that the user may not set, unless the guest has them now. Raises Forbidden for `given`
    ones."""
    if user == ROOT:
        return
    config, had = plan.config, before or GuestConfig()
    for storage in {each.storage for each in plan.wishes}:
        rights.demand(user, f"/storage/{storage}", "Datastore.AllocateSpace")
    lines = config.raw[""]
    config.raw[""] = [line for line in lines if is_harmless(line) or line in had.raw.get("", ())]
    refused = [line[0] for line in lines if line not in config.raw[""]]
    is_privileged = config.kind is Kind.CONTAINER and not id_map(config)
    if is_privileged and (before is None or id_map(before)):
        rights.demand(user, "/", "Sys.Modify")
    for key, value in list(config.main.items()):
        if value != had.main.get(key) and not _may_set(rights, user, key, value, is_privileged):
            if key in given:
                raise Forbidden(f"only root can set '{key}' config")
            del config.main[key]
            refused.append(key)
    plan.notes += [Message("{key} is skipped because you lack the required privileges.", key=key) for key in refused]


def _may_set(rights: Rights, user: str, key: str, value: str, is_privileged: bool) -> bool:
    if key == "features":
        features = {name for name, text in parse_properties(value).items() if text != "0"}
        return features <= (set() if is_privileged else {"nesting", "keyctl"})
    if key in ROOT_KEYS or storage_of_new(key, value) == "/":
        return False
    volume = volume_of(value) if is_mount(key) else parse_properties(value, "file").get("file", "")
    try:
        demand_host_resources(rights, user, {key: value})
        if (is_drive(key) or is_mount(key)) and volume not in ("none", "cdrom"):
            demand_read(rights, user, volume)
    except (Forbidden, InvalidInput):
        return False
    return True
