"""Checks on a container's new settings that depend on the user or on the node's storages."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access.names import ROOT
from cluster.errors import Forbidden, InvalidInput
from cluster.guests import container
from cluster.guests.config import Values
from cluster.guests.migration import storage_of
from cluster.guests.properties import parse_properties
from cluster.message import Message
from cluster.node.access.guest_settings import demand_for_values
from cluster.node.access.rights import Rights
from cluster.node.containers.volumes import images_of
from cluster.node.guests.ownership import Ownership
from cluster.node.storage.watch import StorageWatch


@dataclass(frozen=True)
class ContainerChecks:
    rights: Rights
    ownership: Ownership
    storages: StorageWatch

    def values(self, user: str, guest_id: int | None, values: Values, *, privileged: bool) -> None:
        """Raises Forbidden, InvalidInput."""
        normalized = container.checked(values, bytes, {})
        demand_for_values(self.rights, self.ownership, user, guest_id, normalized)
        features = {name for name, text in parse_properties(values.get("features", "")).items() if text != "0"}
        if user != ROOT and features - (set() if privileged else {"nesting", "keyctl"}):
            raise Forbidden(Message("Only root@pam may enable these container features."))
        for key, volume in images_of(normalized).items():
            self.storage(storage_of(volume), key)

    def storage(self, storage: str, field: str = "storage") -> None:
        if storage and "rootdir" not in self.storages.one(storage).content:
            reason = Message("Storage {storage} does not allow container volumes.", storage=storage)
            raise InvalidInput(reason, fields={field: reason})
