"""The sections of a node's page beside its summary: which API path each one reads, and its columns. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from django.utils.translation import gettext_noop as _

from datacenter.storage.tables import content_cell
from datacenter.storage.types import LABELS
from datacenter.tasks.listing import task_of

JOURNAL_LINES = 200
SYSTEM, ACTIVITY = _("System"), _("Activity")
Kind = Literal[
    "text",
    "message",
    "address",
    "time",
    "usage",
    "storage",
    "storage-status",
    "service-status",
    "label",
    "storage-content",
    "start-at-boot",
]


@dataclass(frozen=True, slots=True)
class Column:
    """`key` is a field of the API's row. A `message` is a sentence of the daemon, which is translated."""

    label: str
    key: str
    kind: Kind = "text"


@dataclass(frozen=True, slots=True)
class NodeSection:
    """`path` is below /nodes/{node}/. A `live` section is updated by push."""

    name: str
    label: str
    group: str
    path: str
    columns: tuple[Column, ...] = ()
    parameters: Mapping[str, str] = field(default_factory=dict)
    empty: str = ""
    hint: str = ""
    live: bool = False


SECTIONS = (
    NodeSection(
        "network",
        _("Network"),
        SYSTEM,
        "network",
        (
            Column(_("Interface"), "iface"),
            Column(_("Type"), "type"),
            Column("IPv4", "cidr", "address"),
            Column("IPv6", "cidr6", "address"),
            Column(_("As a cluster link"), "advice", "message"),
        ),
        empty=_("No network interfaces"),
    ),
    NodeSection(
        "storage",
        _("Storage"),
        SYSTEM,
        "storage",
        (
            Column(_("Name"), "storage", "storage"),
            Column(_("Status"), "reason", "storage-status"),
            Column(_("Type"), "type", "label"),
            Column(_("Usage"), "used_fraction", "usage"),
            Column(_("Content"), "content", "storage-content"),
        ),
        empty=_("No storage"),
        live=True,
    ),
    NodeSection(
        "services",
        _("Services"),
        SYSTEM,
        "services",
        (
            Column(_("Name"), "service"),
            Column(_("Status"), "state", "service-status"),
            Column(_("Start at boot"), "unit-state", "start-at-boot"),
            Column(_("Description"), "desc"),
        ),
        empty=_("No services"),
        live=True,
    ),
    NodeSection(
        "time",
        _("Time"),
        SYSTEM,
        "time",
        (Column(_("Server time"), "time", "time"), Column(_("Time zone"), "timezone")),
        hint=_("Run a time service on every node: nodes whose clocks differ reject each other's tickets."),
        live=True,
    ),
    NodeSection("tasks", _("Tasks"), ACTIVITY, "tasks", empty=_("No tasks"), live=True),
    NodeSection(
        "journal",
        _("System Log"),
        ACTIVITY,
        "journal",
        parameters={"lastentries": str(JOURNAL_LINES)},
        empty=_("No log entries"),
        live=True,
    ),
)


def named(name: str) -> NodeSection | None:
    return next((section for section in SECTIONS if section.name == name), None)


def content(section: NodeSection, result: Any) -> dict[str, Any]:
    """The template's context: `node_tasks`, `lines`, the `rows` of a table, or a single `record`."""
    if section.name == "tasks":
        return {"node_tasks": [task_of(row) for row in result]}
    if section.name == "journal":
        return {"lines": result[1:-1]}  # the first and the last are journal cursors
    if section.name == "storage":
        return {"rows": [_storage_row(row) for row in result]}
    if isinstance(result, list):
        return {"rows": result}
    return {"record": result}


def _storage_row(row: dict[str, Any]) -> dict[str, Any]:
    return {**row, "type": LABELS.get(row["type"], row["type"]), "content": content_cell(row.get("content", ""))}
