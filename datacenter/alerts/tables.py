"""The tables of alerts: current ones, history, rules, targets and silences. Each action is one call of the API."""

from __future__ import annotations

import secrets
import time
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import wrong_field
from cluster.formats.sections import is_true
from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.machines import inventory
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog, ShowResult
from datacenter.sheets.fields import INLINE, Choices, Field, Layout, Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView

SETTINGS, SETTING = "/cluster/alerts/settings", "/cluster/alerts/settings/{type}/{id}"
HISTORY_SHOWN, SILENCE_S = 100, 2 * 3600
SEVERITIES = {"info": _("Info"), "warning": _("Warning"), "critical": _("Critical")}
LEVELS = {"info": "info", "warning": "warning", "critical": "bad"}
MINIMUMS = {"": _("Any severity"), "warning": _("Warning or critical"), "critical": _("Critical")}
TYPES = {
    "smtp": _("SMTP"),
    "sendmail": _("Sendmail"),
    "webhook": _("Webhook"),
    "ntfy": _("ntfy"),
    "gotify": _("Gotify"),
    "heartbeat": _("Heartbeat"),
}
SUSTAINED = ("node-cpu", "node-memory", "guest-cpu", "guest-memory")
# The unit of each threshold, and the label of its field.
THRESHOLDS = {
    "latency": ("ms", _("Latency threshold (ms)")),
    "disk": ("%", _("Disk usage threshold (percent)")),
    "storage-full": ("%", _("Storage usage threshold (percent)")),
    "certificate": ("d", _("Days before expiry")),
    "clock": ("s", _("Clock skew threshold (s)")),
    **dict.fromkeys((*SUSTAINED, "guest-filesystem"), ("%", _("Usage threshold (percent)"))),
}
_ID = Field("id", _("Name"), hint=_("Letters, digits, dots and hyphens."), required=True)
_GROUP = Layout(group=_("Alerts to send"))
_ROUTING = (
    Field("min-severity", _("Severity"), "choice", choices=tuple(MINIMUMS.items()), optional=True, layout=_GROUP),
    Field("tag", _("Guest tags"), optional=True, layout=_GROUP),
    Field(
        "pool",
        _("Pools"),
        hint=_("Comma-separated. With tags or pools, only alerts about guests that have one of them are sent."),
        optional=True,
        layout=_GROUP,
    ),
    Field("matchers-only", _("Only alerts that a matcher selects"), "check", layout=_GROUP),
)
_OFF = Field("disable", _("Disabled"), "check")
_LOCAL = Field("local", _("Allow loopback and link-local addresses (root@pam only)"), "check")
_COMMENT = Field("comment", _("Comment"), optional=True)


async def current(request: Any) -> list[dict[str, Any]]:
    rows = await internal_call.ask(request, "GET", "/cluster/alerts/current")
    words = {(0, 0): _("Pending"), (0, 1): _("Silenced"), (1, 0): _("Sent"), (1, 1): _("Sent, now silenced")}
    has_targets = rows and any(target["on"] and target["type"] != "heartbeat" for target in await targets(request))
    unrouted = _("No matching target") if has_targets else _("No notification targets")
    return [
        {
            **row,
            "state": words[row["told"], row["silenced"]] if row["routed"] else unrouted,
            "level": _severity_cell(row["severity"]),
        }
        for row in sorted(rows, key=lambda row: -list(SEVERITIES).index(row["severity"]))
    ]


def _severity_cell(severity: str) -> dict[str, Any]:
    return status_cell(LEVELS[severity], SEVERITIES[severity])


async def history(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/cluster/events", {"kind": "alert", "limit": str(HISTORY_SHOWN)})
    return [{"id": row["id"], "time": int(row["time"]), "node": row["node"], "what": row.get("text", row["sentence"])}
            for row in found["events"]]  # fmt: skip


async def _of(request: Any, *kinds: str) -> list[dict[str, Any]]:
    return [row for row in await internal_call.ask(request, "GET", SETTINGS) if row["type"] in kinds]


async def rules(request: Any) -> list[dict[str, Any]]:
    return [
        {
            **row,
            "type": "rule",
            "label": row["title"],
            "limit": f"{row['threshold']} {THRESHOLDS[row['id']][0]}" if "threshold" in row else "",
            "lasts": f"{row['duration']} min" if "duration" in row else "",
            "level": _severity_cell(row["severity"]),
            "on": int(not row["disable"]),
        }
        for row in await internal_call.ask(request, "GET", "/cluster/alerts/rules")
    ]


async def _titles(request: Any) -> dict[str, str]:
    return {"": _("All alerts")} | {row["id"]: row["title"] for row in await rules(request)}


async def targets(request: Any) -> list[dict[str, Any]]:
    rows = await _of(request, *TYPES)
    return [
        {
            **row,
            **{key: int(is_true(row.get(key, "0"))) for key in ("disable", "local", "matchers-only")},
            "on": int(not is_true(row.get("disable", "0"))),
            "mailfrom": row.get("from", ""),
            "mailto": row.get("to", ""),
            "secret": "",
            "type_name": TYPES[row["type"]],
            "receives": {
                "template": "alerts/_routing.html",
                "is_heartbeat": row["type"] == "heartbeat",
                "severity": MINIMUMS.get(row.get("min-severity", ""), MINIMUMS[""]),
                "tags": row.get("tag", ""),
                "pools": row.get("pool", ""),
                "matchers": row.get("matchers", "").replace(",", ", "),
                "needs_matcher": is_true(row.get("matchers-only", "0")),
            },
            "where": row.get("url") or _mail_route(row),
        }
        for row in rows
    ]


def _mail_route(row: dict[str, Any]) -> str:
    recipients = ",".join(filter(None, (row.get("to"), row.get("to-user"))))
    return f"{row.get('server', 'sendmail')} → {recipients}"


async def silences(request: Any) -> list[dict[str, Any]]:
    rows, titles = await _of(request, "silence"), await _titles(request)
    return [
        {
            **row,
            "alert": titles.get(about := row.get("about", ""), about),
            "node": row.get("node", ""),
            "until": int(row["until"]),
            "state": _("Active") if int(row["until"]) > time.time() else _("Expired"),
        }
        for row in rows
    ]


def _fields(kind: str) -> tuple[Field, ...]:
    secret = Field("secret", {"smtp": _("Password"), "gotify": _("Token")}.get(kind, _("Bearer token")), "password",
                   _("Leave empty to keep the current value."), optional=True, autocomplete="new-password")  # fmt: skip
    recipients = Field("mailto", _("Recipients"), hint=_("Comma-separated."))
    if kind == "sendmail":
        return (Field("mailfrom", _("From address"), placeholder=_("default")), recipients, _COMMENT, _OFF, *_ROUTING)
    if kind == "smtp":
        modes = (("starttls", "STARTTLS"), ("tls", "TLS"), ("insecure", _("Unencrypted")))
        specific: tuple[Field, ...] = (
            Field("server", _("Server"), layout=INLINE),
            Field("port", _("Port"), "number", optional=True, placeholder=_("default"), layout=INLINE),
            Field("mode", _("Encryption"), "choice", choices=modes, value="starttls"),
            Field("username", _("User name"), optional=True),
            secret,
            Field("mailfrom", _("From address")),
            recipients,
        )
    else:
        hint = {
            "ntfy": _("Include the topic. Example: https://ntfy.example/alerts"),
            "gotify": _("The server URL, without /message."),
            "heartbeat": _("Called every minute while the cluster has quorum. It receives no alerts."),
        }.get(kind, "")
        specific = (Field("url", _("URL"), hint=hint), secret)
    if kind == "webhook":
        hint = _(
            "JSON. Variables: {{ title }}, {{ text }}, {{ kind }}, {{ node }}, {{ cluster }}, {{ status }}, "
            "{{ severity }}, {{ vmid }}"
        )
        specific = (*specific, Field("template", _("Body template"), hint=hint, optional=True))
    return (*specific, _COMMENT, _OFF, _LOCAL, *(() if kind == "heartbeat" else _ROUTING))


async def _create(request: Any, params: dict[str, Any]) -> None:
    """The API would replace a setting of the same name."""
    if any(row["id"] == params["id"] for row in await _of(request, params["type"])):
        raise wrong_field("id", gettext("'{name}' already exists").format(name=params["id"]))
    await internal_call.ask(request, "PUT", SETTING, params)


def _add(kind: str, words: str) -> Action:
    return Action(
        f"add-{kind}",
        TYPES[kind],
        ApiCall("PUT", SETTING, fixed={"type": kind}),
        (_ID, *(replace(each, hint="") if each.name == "secret" else each for each in _fields(kind))),
        title=words,
        button=Button(menu=_("Add target")),
        dialog=Dialog(submit=_("Add")),
        run=_create,
        guard=MODIFY_CLUSTER,
    )


def _edit(kind: str) -> Action:
    return Action(f"edit-{kind}", _("Edit"), ApiCall("PUT", SETTING), _fields(kind),
                  ("type", "id"), title=_("Edit notification target"),
    button=Button("edit"),
               applies=lambda row: row["type"] == kind, guard=MODIFY_CLUSTER)  # fmt: skip


_REMOVE = Action(
    "remove",
    _("Remove"),
    ApiCall("DELETE", SETTING),
    keys=("type", "id"),
    title=_("Remove notification target"),
    button=Button("trash"),
    dangerous=True,
    guard=MODIFY_CLUSTER,
)
_TEST = Action(
    "test", _("Test"), ApiCall("POST", SETTING), keys=("type", "id"), title=_("Test notification target"),
    dialog=Dialog(intro=_("Sends a test notification to this target.")), immediate=True,
    on_success=ShowResult("alerts/_tested.html"), guard=MODIFY_CLUSTER,
)  # fmt: skip


def _edit_rule(kind: str) -> Action:
    """`kind` is empty for all rules that have no threshold."""
    threshold = (Field("threshold", THRESHOLDS[kind][1], "number", optional=True),) if kind else ()
    duration = (Field("duration", _("Duration (minutes)"), "number", optional=True),) if kind in SUSTAINED else ()
    severity = Field("severity", _("Severity"), "choice", choices=tuple(SEVERITIES.items()), optional=True)
    return Action(
        f"edit-{kind}" if kind else "edit",
        _("Edit"),
        ApiCall("PUT", SETTING),
        title=_("Edit alert rule"),
        fields=(*threshold, *duration, severity, _OFF),
        keys=("type", "id"),
        applies=lambda row: kind == (row["id"] if row["id"] in THRESHOLDS else ""),
        guard=MODIFY_CLUSTER,
    )


async def _silence_choices(request: Any) -> dict[str, Choices]:
    names = sorted(each["node"] for each in await internal_call.ask(request, "GET", "/nodes"))
    guests = await inventory.configured(request.quire_user.username)
    return {
        "kinds": tuple((await _titles(request)).items()),
        "nodes": (("", _("All nodes")), *zip(names, names, strict=True)),
        "guests": (("", _("Any")), *((str(each.vmid), f"{each.vmid} {each.name}") for each in guests)),
    }


async def _new_silence(_request: Any, _row: Values) -> Values:
    return {"until": int(time.time()) + SILENCE_S}


def _named_silence(typed: dict[str, Any]) -> dict[str, Any]:
    if int(typed["until"]) <= time.time():
        raise wrong_field("until", gettext("must be in the future"))
    return typed | {"id": typed["id"] or f"silence-{secrets.token_hex(4)}"}


_SILENCE = Action(
    "add",
    _("Add silence"),
    ApiCall("PUT", SETTING, fixed={"type": "silence"}, convert=_named_silence),
    (
        Field("about", _("Alert"), "choice", choices="kinds", optional=True),
        Field("node", _("Node"), "choice", choices="nodes", optional=True, layout=INLINE),
        Field("vmid", _("Guest"), "choice", choices="guests", optional=True, layout=INLINE),
        Field("until", _("Until"), "datetime"),
        Field("id", _("Name"), placeholder=_("auto")),
        _COMMENT,
    ),
    button=Button("plus"),
    dialog=Dialog(load=_new_silence),
    run=_create,
    guard=MODIFY_CLUSTER,
)

CURRENT = TableView(
    "current", _("Active alerts"),
    (Column("sentence", _("Alert"), "message"), Column("level", _("Severity"), "template"), Column("node", _("Node")),
     Column("since", _("Since"), "datetime"), Column("state", _("Notification"), "label")),
    current,
    EmptyState("check", _("No active alerts"), _("New alerts appear here and are sent to the notification targets.")),
)  # fmt: skip
HISTORY = TableView(
    "history", _("History"),
    (Column("time", _("Time"), "datetime"), Column("what", _("Message"), "message"), Column("node", _("Sent by"))),
    history, EmptyState("tasks", _("No notifications"), _("Sent and failed notifications appear here.")),
)  # fmt: skip
RULES = TableView(
    "rules", _("Rules"),
    (Column("label", _("Alert"), "label"), Column("limit", _("Threshold")), Column("lasts", _("Duration")),
     Column("level", _("Severity"), "template"), Column("on", _("Enabled"), "flag")),
    rules, EmptyState("check", _("No rules")), row_actions=tuple(map(_edit_rule, ("", *THRESHOLDS))),
)  # fmt: skip
TARGETS = TableView(
    "targets",
    _("Notification targets"),
    (
        Column("id", _("Name"), "name"),
        Column("type_name", _("Type")),
        Column("where", _("Destination")),
        Column("receives", _("Alerts"), "template"),
        Column("on", _("Enabled"), "flag"),
        Column("comment", _("Comment")),
    ),
    targets,
    EmptyState(
        "bell", _("No notification targets"), _("Add an SMTP server, a webhook, ntfy or Gotify to receive alerts.")
    ),
    actions=(
        _add("smtp", _("Add SMTP target")),
        _add("webhook", _("Add webhook target")),
        _add("ntfy", _("Add ntfy target")),
        _add("gotify", _("Add Gotify target")),
        _add("heartbeat", _("Add heartbeat")),
    ),
    row_actions=(_TEST, *(_edit(kind) for kind in TYPES), _REMOVE),
)
SILENCES = TableView(
    "silences", _("Silences"),
    (Column("id", _("Name"), "name"), Column("alert", _("Alert"), "label"), Column("node", _("Node")),
     Column("vmid", _("Guest")),
     Column("until", _("Until"), "datetime"), Column("state", _("Status"), "label"), Column("comment", _("Comment"))),
    silences, EmptyState("paused", _("No silences"), _("A silence suppresses notifications until it expires.")),
    actions=(_SILENCE,), row_actions=(replace(_REMOVE, title=_("Remove silence")),), choices=_silence_choices,
)  # fmt: skip
PAGE = TablePage("alerts", _("Alerts"), (CURRENT, HISTORY, RULES, TARGETS, SILENCES), reload_on="@events")
