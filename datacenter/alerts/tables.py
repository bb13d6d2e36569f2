"""The tables of alerts: current ones, history, rules, targets and silences. Each action is one call of the API."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog, ShowResult
from datacenter.sheets.fields import INLINE, Choices, Field
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView

SETTINGS, SETTING = "/cluster/alerts/settings", "/cluster/alerts/settings/{type}/{id}"
HISTORY_SHOWN = 100
KINDS = (
    ("quorum-lost", _("Quorum lost"), ""), ("node-gone", _("Node offline"), ""), ("link-down", _("Link down"), ""),
    ("latency", _("High link latency"), "10"), ("store-read-only", _("Configuration read-only"), ""),
    ("disk", _("Disk failing or full"), "95"), ("certificate", _("Certificate expiring"), "14"),
    ("clock", _("Clock skew"), "10"), ("task-failed", _("Task failed"), ""),
    ("witness-gone", _("QDevice offline"), ""), ("configuration", _("Invalid corosync.conf"), ""),
    ("backup-failed", _("Backup job failed"), ""), ("backup-unproven", _("Guests without a verified backup"), ""),
    ("replication-failed", _("Replication failed"), ""), ("ha-failed", _("HA guest not running"), ""),
    ("ha-unprotected", _("HA failover not possible"), ""), ("storage-full", _("Storage filling up"), "90"),
    ("storage-health", _("Storage degraded"), ""), ("update-failed", _("Rolling update stopped"), ""),
    ("renewal-failed", _("Certificate renewal failed"), ""), ("guest-stray", _("Guest on the wrong node"), ""),
    ("partial-partition", _("Partial network partition"), ""),
)  # fmt: skip
TYPES = {
    "smtp": _("SMTP"),
    "webhook": _("Webhook"),
    "ntfy": _("ntfy"),
    "gotify": _("Gotify"),
    "heartbeat": _("Heartbeat"),
}
LABELS = {name: label for name, label, _threshold in KINDS}
# The unit of each threshold, and the label of its field.
THRESHOLDS = {
    "latency": ("ms", _("Latency threshold (ms)")),
    "disk": ("%", _("Disk usage threshold (percent)")),
    "storage-full": ("%", _("Storage usage threshold (percent)")),
    "certificate": ("d", _("Days before expiry")),
    "clock": ("s", _("Clock skew threshold (s)")),
}
_ANY = (("", _("All alerts")), *((name, words) for name, words, _threshold in KINDS))
_ID = Field("id", _("Name"), hint=_("Letters, digits, dots and hyphens."))
_OFF = Field("disable", _("Disabled"), "check")
_LOCAL = Field("local", _("Allow loopback and link-local addresses (root@pam only)"), "check")
_COMMENT = Field("comment", _("Comment"), optional=True)


async def current(request: Any) -> list[dict[str, Any]]:
    rows = await internal_call.ask(request, "GET", "/cluster/alerts/current")
    words = {(0, 0): _("Pending"), (0, 1): _("Silenced"), (1, 0): _("Sent"), (1, 1): _("Sent, now silenced")}
    if rows and not any(target["on"] and target["type"] != "heartbeat" for target in await targets(request)):
        words = dict.fromkeys(words, _("No notification targets"))
    return [
        {
            **row,
            "state": words[row["told"], row["silenced"]],
            "alert": status_cell("warning", LABELS.get(row["kind"], row["kind"])),
        }
        for row in rows
    ]


async def history(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/cluster/events", {"kind": "alert", "limit": str(HISTORY_SHOWN)})
    return [{"id": row["id"], "time": int(row["time"]), "node": row["node"], "what": row["sentence"]}
            for row in found["events"]]  # fmt: skip


async def _of(request: Any, *kinds: str) -> list[dict[str, Any]]:
    return [row for row in await internal_call.ask(request, "GET", SETTINGS) if row["type"] in kinds]


async def rules(request: Any) -> list[dict[str, Any]]:
    kept = {row["id"]: row for row in await _of(request, "rule")}
    rows = []
    for name, words, usual in KINDS:
        given = kept.get(name, {})
        threshold = given.get("threshold", usual)
        limit = f"{threshold} {THRESHOLDS[name][0]}" if name in THRESHOLDS else ""
        rows.append({"type": "rule", "id": name, "label": words, "threshold": threshold, "limit": limit,
                     "disable": int("disable" in given), "on": int("disable" not in given)})  # fmt: skip
    return rows


async def targets(request: Any) -> list[dict[str, Any]]:
    rows = await _of(request, *TYPES)
    return [
        {
            **row,
            "on": int("disable" not in row),
            "disable": int("disable" in row),
            "local": int("local" in row),
            "mailfrom": row.get("from", ""),
            "mailto": row.get("to", ""),
            "secret": "",
            "type_name": TYPES[row["type"]],
            "where": row.get("url") or f"{row.get('server', '')} → {row.get('to', '')}",
        }
        for row in rows
    ]


async def silences(request: Any) -> list[dict[str, Any]]:
    rows = await _of(request, "silence")
    return [
        {
            **row,
            "alert": LABELS.get(row.get("about", ""), _("All alerts")),
            "node": row.get("node", ""),
            "until": int(row["until"]),
            "state": _("Active") if int(row["until"]) > time.time() else _("Expired"),
        }
        for row in rows
    ]


def _fields(kind: str) -> tuple[Field, ...]:
    secret = Field("secret", {"smtp": _("Password"), "gotify": _("Token")}.get(kind, _("Bearer token")), "password",
                   _("Leave empty to keep the current value."), optional=True, autocomplete="new-password")  # fmt: skip
    if kind == "smtp":
        modes = (("starttls", "STARTTLS"), ("tls", "TLS"), ("insecure", _("Unencrypted")))
        specific: tuple[Field, ...] = (
            Field("server", _("Server"), layout=INLINE),
            Field("port", _("Port"), "number", optional=True, placeholder=_("default"), layout=INLINE),
            Field("mode", _("Encryption"), "choice", choices=modes, value="starttls"),
            Field("username", _("User name"), optional=True),
            secret,
            Field("mailfrom", _("From address")),
            Field("mailto", _("Recipients"), hint=_("Comma-separated.")),
        )
    else:
        hint = {
            "ntfy": _("Include the topic. Example: https://ntfy.example/alerts"),
            "gotify": _("The server URL, without /message."),
            "heartbeat": _("Called every minute while the cluster has quorum. It receives no alerts."),
        }.get(kind, "")
        specific = (Field("url", _("URL"), hint=hint), secret)
    if kind == "webhook":
        hint = _("JSON. Variables: {{ title }}, {{ text }}, {{ kind }}, {{ node }}, {{ cluster }}, {{ word }}")
        specific = (*specific, Field("template", _("Body template"), hint=hint, optional=True))
    return (*specific, _COMMENT, _OFF, _LOCAL)


def _add(kind: str, words: str) -> Action:
    return Action(
        f"add-{kind}",
        TYPES[kind],
        ApiCall("PUT", SETTING, fixed={"type": kind}),
        (_ID, *(replace(each, hint="") if each.name == "secret" else each for each in _fields(kind))),
        title=words,
        button=Button(menu=_("Add target")),
        dialog=Dialog(submit=_("Add")),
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
    dialog=Dialog(intro=_("Sends a test notification to this target.")),
    on_success=ShowResult("alerts/_tested.html"), guard=MODIFY_CLUSTER,
)  # fmt: skip


def _edit_rule(kind: str) -> Action:
    """`kind` is empty for all rules that have no threshold."""
    threshold = (Field("threshold", THRESHOLDS[kind][1], "number", optional=True),) if kind else ()
    return Action(
        f"edit-{kind}" if kind else "edit",
        _("Edit"),
        ApiCall("PUT", SETTING),
        title=_("Edit alert rule"),
        fields=(*threshold, _OFF),
        keys=("type", "id"),
        applies=lambda row: kind == (row["id"] if row["id"] in THRESHOLDS else ""),
        guard=MODIFY_CLUSTER,
    )


async def _nodes(request: Any) -> dict[str, Choices]:
    names = sorted(each["node"] for each in await internal_call.ask(request, "GET", "/nodes"))
    return {"nodes": (("", _("All nodes")), *zip(names, names, strict=True))}


_SILENCE = Action("add", _("Add silence"), ApiCall("PUT", SETTING, fixed={"type": "silence"}),
               (_ID, Field("about", _("Alert"), "choice", choices=_ANY, optional=True),
                Field("node", _("Node"), "choice", choices="nodes", optional=True),
                Field("until", _("Until"), "datetime", _("In UTC.")), _COMMENT),
               button=Button("plus"), guard=MODIFY_CLUSTER)  # fmt: skip

CURRENT = TableView(
    "current", _("Active alerts"),
    (Column("alert", _("Alert"), "template"), Column("sentence", _("Message"), "message"), Column("node", _("Node")),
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
    (Column("label", _("Alert"), "label"), Column("limit", _("Threshold")), Column("on", _("Enabled"), "flag")),
    rules, EmptyState("check", _("No rules")), row_actions=tuple(map(_edit_rule, ("", *THRESHOLDS))),
)  # fmt: skip
TARGETS = TableView(
    "targets",
    _("Notification targets"),
    (
        Column("id", _("Name"), "name"),
        Column("type_name", _("Type")),
        Column("where", _("Destination")),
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
     Column("until", _("Until"), "datetime"), Column("state", _("Status"), "label"), Column("comment", _("Comment"))),
    silences, EmptyState("paused", _("No silences"), _("A silence suppresses notifications until it expires.")),
    actions=(_SILENCE,), row_actions=(replace(_REMOVE, title=_("Remove silence")),), choices=_nodes,
)  # fmt: skip
PAGE = TablePage("alerts", _("Alerts"), (CURRENT, HISTORY, RULES, TARGETS, SILENCES), reload_on="@events")
