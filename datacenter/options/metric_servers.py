"""The table of external metric servers, and its dialogs."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.monitoring.metric_servers import SERVER, SERVERS
from datacenter.cells import status_cell
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Field, Select, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

TYPES = {"influxdb": "InfluxDB", "graphite": "Graphite"}
_HTTP = ("influxdbproto", "http", "https")
_NAME, _HOST = Field("id", _("Name"), required=True), Field("server", _("Server"), required=True, layout=INLINE)
_TIMEOUT = Field("timeout", _("Timeout (s)"), "number", placeholder="1", layout=ADVANCED_INLINE)
_OFF = Field("disable", _("Disabled"), "check")


def _protocol(name: str, ports: dict[str, str], *, is_new: bool) -> Field:
    choices = tuple((each, each.upper()) for each in ports)
    presets = {each: {"port": port} for each, port in ports.items()} if is_new else None
    return Field(name, _("Protocol"), "choice", choices=choices, value="udp", select=Select(presets=presets))


def _fields(kind: str, *, is_new: bool) -> tuple[Field, ...]:
    is_graphite = kind == "graphite"
    protocol = "proto" if is_graphite else "influxdbproto"
    ports = {"udp": "2003", "tcp": "2003"} if is_graphite else {"udp": "8089", "http": "8086", "https": "8086"}
    common = (
        _protocol(protocol, ports, is_new=is_new),
        _HOST,
        Field("port", _("Port"), "number", value=ports["udp"], required=True, layout=INLINE),
    )
    mtu = Field("mtu", _("MTU"), "number", placeholder="1500", when=(protocol, "udp"), layout=ADVANCED_INLINE)
    if is_graphite:
        return (*common, Field("path", _("Path"), placeholder="proxmox"), _OFF, _TIMEOUT, mtu)
    hint = _("For InfluxDB 1, enter user:password.") if is_new else _("Leave empty to keep the current value.")
    return (
        *common,
        Field("organization", _("Organization"), placeholder="proxmox", when=_HTTP, layout=INLINE),
        Field("bucket", _("Bucket"), placeholder="proxmox", when=_HTTP, layout=INLINE),
        Field("token", _("Token"), "password", hint, optional=True, autocomplete="new-password", when=_HTTP),
        Field("verify-certificate", _("Verify certificate"), "check", value=1, when=(protocol, "https")),
        _OFF,
        _TIMEOUT,
        mtu,
        Field("api-path-prefix", _("API path prefix"), when=_HTTP, layout=ADVANCED),
        Field("max-body-size", _("Batch size (bytes)"), "number", placeholder="25000000", when=_HTTP, layout=ADVANCED),
    )


async def _rows(request: Any) -> list[dict[str, Any]]:
    alerts = await internal_call.ask(request, "GET", "/cluster/alerts/current")
    failures = {each["key"].split("/", 2)[-1]: each["sentence"] for each in alerts if each["kind"] == "metrics-failed"}
    return [
        row | {"type_name": TYPES.get(row["type"], row["type"]), "status": _status(row, failures.get(row["id"], ""))}
        for row in await internal_call.ask(request, "GET", SERVERS)
    ]


def _status(row: Values, failure: str) -> dict[str, Any]:
    if row["disable"]:
        return status_cell("plain", _("Disabled"))
    return status_cell("bad", _("Failed"), failure) if failure else status_cell("good", _("Enabled"))


async def _load(request: Any, row: Values) -> Values:
    options: Values = await internal_call.ask(request, "GET", SERVER, {"id": row["id"]})
    return options


def _parameters(values: dict[str, Any], *, is_new: bool) -> dict[str, Any]:
    """An emptied field restores the default."""
    given, emptied = {key: value for key, value in values.items() if value}, [k for k, v in values.items() if not v]
    return given if is_new else given | {"delete": ",".join(emptied)}


def _add(kind: str, title: str) -> Action:
    return Action(
        f"add-{kind}",
        TYPES[kind],
        ApiCall("POST", SERVER, {"type": kind}, partial(_parameters, is_new=True)),
        (_NAME, *_fields(kind, is_new=True)),
        title=title,
        button=Button(menu=_("Add metric server")),
        dialog=Dialog(submit=_("Add")),
        guard=MODIFY_CLUSTER,
    )


def _edit(kind: str) -> Action:
    return Action(
        f"edit-{kind}",
        _("Edit"),
        ApiCall("PUT", SERVER, convert=partial(_parameters, is_new=False)),
        _fields(kind, is_new=False),
        ("id",),
        title=_("Edit metric server"),
        applies=lambda row: row["type"] == kind,
        dialog=Dialog(load=_load),
        guard=MODIFY_CLUSTER,
    )


_REMOVE = Action(
    "remove",
    _("Remove"),
    ApiCall("DELETE", SERVER),
    keys=("id",),
    title=_("Remove metric server"),
    dialog=Dialog(intro=_("The nodes stop sending. The server keeps the metrics that it has received.")),
    dangerous=True,
    guard=MODIFY_CLUSTER,
)
METRIC_SERVERS = TableView(
    "metric-servers",
    _("Metric servers"),
    (
        Column("id", _("Name"), "name"),
        Column("type_name", _("Type")),
        Column("server", _("Server")),
        Column("port", _("Port")),
        Column("status", _("Status"), "template"),
    ),
    _rows,
    EmptyState("cpu", _("No metric servers"), _("Add InfluxDB or Graphite to receive the metrics of all nodes.")),
    actions=(_add("influxdb", _("Add InfluxDB server")), _add("graphite", _("Add Graphite server"))),
    row_actions=(*map(_edit, TYPES), _REMOVE),
)
