"""Reads, previews and writes the config of the guest that a request is about."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

from cluster.control.guest_requests import CloudInitChanges
from cluster.control.guest_requests import GuestConfig as ReadConfig
from cluster.control.preview_requests import Consequence, PreviewChange, PreviewNewGuest
from cluster.guests import schema
from cluster.guests.keys import Kind
from cluster.guests.pending import pending_keys, with_pending
from datacenter import gateway
from datacenter.api import internal_call

PREVIEW_S = 30.0  # it may survey the other nodes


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
    return await of_guest(request, int(request.resolver_match.kwargs["vmid"]))


async def of_guest(request: Any, vmid: int) -> Guest:
    found = await gateway.call(ReadConfig(vmid, user=request.quire_user.username))
    pending = found["pending"]
    return Guest(
        vmid=vmid,
        node=found["node"],
        kind=Kind(found["type"]),
        current=found["values"],
        config=with_pending(found["values"], pending),
        pending=pending_keys(pending),
        digest=found["digest"],
        notes=tuple(found["notes"]),
    )


async def load_with_drive(request: Any) -> Guest:
    """The cloud-init settings count as pending until the drive has them."""
    guest = await load(request)
    found = await gateway.call(CloudInitChanges(guest.vmid, user=request.quire_user.username))
    changed = {str(row["key"]): row.get("value") for row in found if "pending" in row or "delete" in row}
    current = {key: str(value) for key, value in {**guest.current, **changed}.items() if value is not None}
    return replace(guest, current=current, pending=guest.pending.union(changed))


async def call(request: Any, guest: Guest, method: str, below: str, parameters: Mapping[str, str]) -> Any:
    path = f"/nodes/{{node}}/{guest.kind.value}/{{vmid}}/{below}"
    return await internal_call.ask(request, method, path, {**parameters, "node": guest.node, "vmid": guest.vmid})


async def preview(request: Any, guest: Guest, changes: Mapping[str, str]) -> list[Consequence]:
    """What `save` would do to the guest's failover and backups."""
    if not changes:
        return []
    return await gateway.call(PreviewChange(guest.vmid, dict(changes), request.quire_user.username), PREVIEW_S)


async def preview_new(
    request: Any, params: Mapping[str, Any], type_: Literal["qemu", "lxc"] = "qemu", **more: Any
) -> list[Consequence]:
    """Whether HA and backups would cover a guest that is created with these API parameters."""
    guest_id = str(params.get("vmid", ""))
    question = PreviewNewGuest(
        params["node"],
        request.quire_user.username,
        type_,
        {key: str(value) for key, value in params.items() if schema.find(Kind(type_), key)},
        int(guest_id) if guest_id.isdecimal() and len(guest_id) < 10 else None,
        params.get("pool", ""),
        ha=params.get("ha-managed") == "1",
        start=params.get("start") == "1",
        **more,
    )
    return await gateway.call(question, PREVIEW_S)


async def save(request: Any, guest: Guest, changes: Mapping[str, str]) -> None:
    """An empty value deletes its key. Raises Changed if the config is no longer the one that was loaded."""
    parameters = {key: value for key, value in changes.items() if value}
    if deleted := [key for key, value in changes.items() if not value]:
        parameters["delete"] = ",".join(deleted)
    if parameters:
        await call(request, guest, "PUT", "config", parameters | {"digest": guest.digest})
