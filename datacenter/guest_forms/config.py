"""Reads and writes the config of the guest that a request is about."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from cluster.control.guest_requests import GuestConfig as ReadConfig
from cluster.guests.keys import Kind
from datacenter import gateway
from datacenter.api import internal_call


@dataclass(frozen=True, slots=True)
class Guest:
    """`current` is in effect now, and `config` includes the pending changes. `notes` are warnings about the file."""

    vmid: int
    node: str
    kind: Kind
    current: Mapping[str, str]
    config: Mapping[str, str]
    pending: frozenset[str]
    digest: str
    notes: tuple[str, ...]


async def load(request: Any) -> Guest:
    """Raises NotFound, Forbidden."""
    vmid = int(request.resolver_match.kwargs["vmid"])
    found = await gateway.call(ReadConfig(vmid, user=request.quire_user.username))
    pending = dict(found["pending"])
    deleted = {key.strip().removeprefix("!") for key in pending.pop("delete", "").split(",") if key.strip()}
    config = {key: value for key, value in found["values"].items() if key not in deleted} | pending
    return Guest(
        vmid=vmid,
        node=found["node"],
        kind=Kind(found["type"]),
        current=found["values"],
        config=config,
        pending=frozenset({*pending, *deleted}),
        digest=found["digest"],
        notes=tuple(found["notes"]),
    )


async def call(request: Any, guest: Guest, method: str, below: str, parameters: Mapping[str, str]) -> Any:
    path = f"/nodes/{{node}}/{guest.kind.value}/{{vmid}}/{below}"
    return await internal_call.ask(request, method, path, {**parameters, "node": guest.node, "vmid": guest.vmid})


async def save(request: Any, guest: Guest, changes: Mapping[str, str]) -> None:
    """An empty value deletes its key. Raises Changed if the config is no longer the one that was loaded."""
    parameters = {key: value for key, value in changes.items() if value}
    if deleted := [key for key, value in changes.items() if not value]:
        parameters["delete"] = ",".join(deleted)
    if parameters:
        await call(request, guest, "PUT", "config", parameters | {"digest": guest.digest})
