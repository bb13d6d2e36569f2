"""The permissions that the values of a guest's settings need: on storages, volumes, bridges and the host."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.access.names import ROOT
from cluster.errors import Forbidden
from cluster.guests import cloud_init
from cluster.guests.drives import is_address, owner_of, volume_in
from cluster.guests.host_resources import host_resources
from cluster.guests.privileges import ROOT_KEYS, copied_volume, storage_of_new
from cluster.message import Message
from cluster.node.access.bridges import BridgeAccess
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read
from cluster.node.guests.ownership import Ownership


def demand_for_values(
    rights: Rights, ownership: Ownership, user: str, guest_id: int | None, values: Mapping[str, str]
) -> None:
    """`values` must be normalized, or an alias such as `cdrom` would escape the checks. Raises Forbidden."""
    if user == ROOT:
        return
    BridgeAccess(rights, ownership.store).demand_nics(user, values)
    demand_host_resources(rights, user, values)
    for key, value in values.items():
        if key in ROOT_KEYS:
            raise Forbidden(f"only root can set '{key}' config")
        storage, volume = storage_of_new(key, value), volume_in(key, value)
        if storage == "/":
            raise Forbidden(f"Only {ROOT} may give a guest a file or device of the host.")
        if volume == "cdrom":
            rights.demand(user, "/", "Sys.Console")
        if storage:
            rights.demand(user, f"/storage/{storage}", "Datastore.AllocateSpace")
        source = copied_volume(key, value)
        existing = source or (volume if "/" in volume and not is_address(volume) else "")
        if source or (existing and (guest_id is None or owner_of(existing) != guest_id)):
            demand_read(rights, user, existing)
        # Permissions on an ID do not extend to the data of the deleted guest that had it before.
        if owner_of(existing) is not None and ownership.is_only_in_trash(existing):
            rights.demand(user, f"/storage/{existing.partition(':')[0]}", "Datastore.Allocate")
    for snippet in cloud_init.own_documents(values).values():
        path = f"/storage/{snippet.partition(':')[0]}"
        rights.demand(user, path, "Datastore.Audit", "Datastore.AllocateSpace", one_is_enough=True)


def demand_host_resources(rights: Rights, user: str, values: Mapping[str, str]) -> None:
    """Raises Forbidden."""
    for each in host_resources(values) if user != ROOT else ():
        if each.host or not each.mapping or "romfile" in each.options:
            raise Forbidden(Message("Only root@pam may set {key} without a mapping, or with a ROM file.", key=each.key))
        rights.demand(user, f"/mapping/{each.mapping_path}", "Mapping.Use")
