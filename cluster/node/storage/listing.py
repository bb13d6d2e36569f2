"""The status of each storage on each node: its usage, or why it is inactive."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.control.storage_requests import StorageStatus
from cluster.membership import roles
from cluster.message import Message
from cluster.model import NodeState
from cluster.storage.definition import Storage


def rows(storages: Iterable[Storage], nodes: Iterable[NodeState]) -> list[StorageStatus]:
    storages = tuple(storages)
    return [_row(storage, node) for node in nodes for storage in storages]


def are_reported(storages: Iterable[Storage], node: NodeState) -> bool:
    """Whether the node has reported on each of the storages that it measures."""
    return all(node.storage(each.name) or _obstacle(each, node) for each in storages)


def _row(storage: Storage, node: NodeState) -> StorageStatus:
    state = node.storage(storage.name) if node.online or node.local else None
    reason = _obstacle(storage, node) or (
        state.reason if state is not None else Message("The status is not available yet.")
    )
    active = state is not None and state.active and not reason
    row: StorageStatus = {
        "node": node.name,
        "storage": storage.name,
        "type": storage.kind,
        "content": ",".join(storage.content),
        "shared": storage.shared,
        "enabled": not storage.disabled,
        "here": storage.is_for(node.name) and not node.is_witness,
        "active": active,
        "reason": reason,
        "since_s": state.since_s if state is not None else None,
        "total": state.total if state is not None and active else 0,
        "used": state.used if state is not None and active else 0,
        "avail": state.available if state is not None and active else 0,
    }
    if state is not None and active:
        if state.metadata is not None:
            row["metadata"] = state.metadata
        if state.full_in_days is not None:
            row["full_in_days"] = state.full_in_days
        if state.health:
            row["health"] = state.health
    if storage.is_used:
        row["formats"] = {"supported": sorted(storage.can.formats), "default": storage.format}
    return row


def _obstacle(storage: Storage, node: NodeState) -> str:
    if node.is_witness:
        return roles.runs_no_guests(node.name)
    if not storage.is_for(node.name):
        return Message("The storage is not enabled on this node.")
    if storage.disabled:
        return Message("The storage is disabled.")
    if not storage.is_used:
        return Message("Storage type {kind} is not supported.", kind=storage.kind)
    if node.online is False:
        return Message("The node is offline.")
    return ""
