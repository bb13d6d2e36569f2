"""The tables of PCI, USB and directory mappings. Each dialog edits a mapping's entries for all nodes at once."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Literal

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence, PreviewMapping
from cluster.deadline import within
from cluster.errors import InvalidInput, QuireError, wrong_field
from cluster.guests.properties import parse_properties, render_properties
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.guest_forms.host_devices import pci_choices, usb_choices, usb_names
from datacenter.sheets.actions import Action, ApiCall, Button, Guard
from datacenter.sheets.fields import ADVANCED, INLINE, Field, Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView

MappingKind = Literal["pci", "usb", "dir"]
CHECK_S = 3.0  # a node that hangs must not hold up the page
_DESCRIPTION = Field("description", _("Description"), layout=INLINE)
_MEDIATED = Field("mdev", _("Use with mediated devices"), "check", layout=ADVANCED)


async def _rows(kind: str, request: Any) -> list[dict[str, Any]]:
    path = f"/cluster/mapping/{kind}"
    rows = await internal_call.ask(request, "GET", path)

    async def problems(node: str) -> dict[str, list[str]]:
        try:
            checked = await within(internal_call.ask(request, "GET", path, {"check-node": node}), CHECK_S)
        except (QuireError, TimeoutError):
            return {row["id"]: [gettext("The node could not be checked.")] for row in rows}
        return {row["id"]: [each["message"] for each in row["checks"]] for row in checked}

    nodes = sorted({node for row in rows for node in _by_node(row["map"])})
    found = dict(zip(nodes, await asyncio.gather(*map(problems, nodes)), strict=True))
    for row in rows:
        entries = [
            {"node": node, "device": ", ".join(map(_device, privs)), "problems": found[node].get(row["id"], [])}
            for node, privs in sorted(_by_node(row["map"]).items())
        ]
        row["nodes"] = {"template": "mappings/_entries.html", "entries": entries}
    return list(rows)


def _by_node(entries: Sequence[str]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for entry in entries:
        found.setdefault(parse_properties(entry).get("node", ""), []).append(entry)
    return found


def _device(entry: str) -> str:
    options = parse_properties(entry)
    return options.get("path") or options.get("id", "")


async def _prepare(kind: str, request: Any, action: Action, keys: Values) -> Action:
    stored = await internal_call.ask(request, "GET", action.call.path, keys) if keys else {"map": []}
    before = _by_node(stored["map"])
    members = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "node"})
    nodes = sorted({*(each["node"] for each in members if "witness" not in each), *before})
    listed = [] if kind == "dir" else await internal_call.ask_nodes(request, f"/nodes/{{node}}/hardware/{kind}")
    devices = {node: [row for row in listed if row["node"] == node] for node in nodes}

    async def fill(_request: Any, _values: Values) -> Values:
        return {**stored, "label": stored.get("id", "")}

    async def run(request: Any, values: dict[str, Any]) -> None:
        entries = []
        for node in nodes:
            chosen = values.pop(f"on-{node}")
            for device in filter(None, chosen.split(",") if kind == "pci" else [chosen]):
                entries.append(_entry(kind, node, device, devices[node], before.get(node, [])))
        if not entries:
            raise InvalidInput(gettext("The mapping needs an entry for at least one node."))
        await internal_call.ask(request, action.call.method, action.call.path, values | {"map": entries})

    node_fields = (_node_field(kind, node, devices[node], before.get(node, [])) for node in nodes)
    return replace(action, fields=(*action.fields, *node_fields), dialog=replace(action.dialog, load=fill), run=run)


def _node_field(kind: str, node: str, devices: Sequence[Values], before: Sequence[str]) -> Field:
    """A stored device stays a choice while its node is offline."""
    field = Field(f"on-{node}", node, value=",".join(map(_device, before)))
    if kind == "dir":
        return replace(field, placeholder=_("Path, such as /srv/share"))
    offered = dict(pci_choices(devices) if kind == "pci" else (("", _("None")), *usb_choices(devices)))
    missing = ((each, each) for each in map(_device, before) if each not in offered)
    return replace(field, kind="multiple" if kind == "pci" else "choice", choices=(*offered.items(), *missing))


def _entry(kind: str, node: str, device: str, devices: Sequence[Values], before: Sequence[str]) -> str:
    """With the device's current IDs. Raises InvalidInput."""
    options = next((parse_properties(each) for each in before if _device(each) == device), {}) | {"node": node}
    if kind == "dir":
        if not device.startswith("/") or set(device) & set(",;="):
            raise wrong_field(f"on-{node}", gettext("Enter an absolute path without , ; or =."))
        return render_properties(options | {"path": device})
    rows = [row for row in devices if device in (usb_names(row) if kind == "usb" else (row["id"], row["id"][:-2]))]
    if used := next((row["used-by-host"] for row in rows if "used-by-host" in row), ""):
        raise wrong_field(f"on-{node}", gettext("The host needs this device for {name}.").format(name=used))
    if rows and kind == "usb":
        options |= {"id": usb_names(rows[0])[0], **({} if ":" in device else {"path": device})}
    elif rows:
        ids = (f"{rows[0][f'{each}vendor'][2:]}:{rows[0][f'{each}device'][2:]}" for each in ("", "subsystem_"))
        options |= dict(
            zip(("id", "subsystem-id"), ids, strict=True), path=device, iommugroup=str(rows[0]["iommugroup"])
        )
    return render_properties(options)


async def _check(kind: MappingKind, request: Any, values: dict[str, Any]) -> list[Consequence]:
    nodes = [name.removeprefix("on-") for name, device in values.items() if name.startswith("on-") and device]
    return await gateway.call(PreviewMapping(kind, values["id"], nodes, request.quire_user.username))


def _table(kind: MappingKind, title: str, icon: str, *more: Field) -> TableView:
    path, acl, prepare = f"/cluster/mapping/{kind}", f"/mapping/{kind}", partial(_prepare, kind)
    denied = _("Requires Mapping.Modify.")
    action = partial(Action, guard=Guard(lambda privs, row: privs.holds("Mapping.Modify", acl), denied))
    name, digest = Field("id", _("Name"), required=True, layout=INLINE), Field("digest", "", "hidden")
    return TableView(
        kind,
        title,
        (
            Column("id", _("Name"), "name"),
            Column("nodes", _("Nodes"), "template"),
            Column("description", _("Description")),
        ),
        partial(_rows, kind),
        EmptyState(
            icon,
            _("No mappings"),
            _("A mapping names a resource on each node, so that a VM can use it wherever it starts."),
        ),
        actions=(
            action(
                "add",
                _("Add"),
                ApiCall("POST", path),
                (name, _DESCRIPTION, *more),
                title=_("Add mapping"),
                button=Button("plus"),
                prepare=prepare,
            ),
        ),
        row_actions=(
            action(
                "edit",
                _("Edit"),
                ApiCall("PUT", f"{path}/{{id}}"),
                (_DESCRIPTION, digest, *more),
                ("id",),
                title=_("Edit mapping"),
                check=partial(_check, kind),
                prepare=prepare,
                guard=Guard(lambda privs, row: privs.holds("Mapping.Modify", f"{acl}/{row['id']}"), denied),
            ),
            action(
                "remove",
                _("Remove"),
                ApiCall("DELETE", f"{path}/{{id}}"),
                title=_("Remove mapping"),
                check=partial(_check, kind),
                keys=("id",),
                dangerous=True,
            ),
        ),
    )


_TABLES = (
    _table("pci", _("PCI devices"), "cpu", _MEDIATED),
    _table("usb", _("USB devices"), "keyboard"),
    _table("dir", _("Directories"), "folder"),
)
PAGE = TablePage("mappings", _("Mappings"), _TABLES)
