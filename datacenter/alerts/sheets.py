"""The sheets of alerts: current ones, history, rules, targets and silences. Each act is one call of the API."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

SETTINGS, SETTING = "/cluster/alerts/settings", "/cluster/alerts/settings/{type}/{id}"
WHY = _("Requires Sys.Modify on /.")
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


def _may(own: Own, _row: Values) -> bool:
    return own.holds("Sys.Modify", "/")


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
        own: tuple[Field, ...] = (
            Field("server", _("Server"), beside=True),
            Field("port", _("Port"), "number", optional=True, placeholder=_("default"), beside=True),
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
        own = (Field("url", _("URL"), hint=hint), secret)
    if kind == "webhook":
        hint = _("JSON. Variables: {{ title }}, {{ text }}, {{ kind }}, {{ node }}, {{ cluster }}, {{ word }}")
        own = (*own, Field("template", _("Body template"), hint=hint, optional=True))
    return (*own, _COMMENT, _OFF, _LOCAL)


def _add(kind: str, words: str) -> Act:
    return Act(
        f"add-{kind}",
        TYPES[kind],
        words,
        "PUT",
        SETTING,
        (_ID, *(replace(each, hint="") if each.name == "secret" else each for each in _fields(kind))),
        fixed={"type": kind},
        menu=_("Add target"),
        submit=_("Add"),
        may=_may,
        why=WHY,
    )


def _edit(kind: str) -> Act:
    return Act(f"edit-{kind}", _("Edit"), _("Edit notification target"), "PUT", SETTING, _fields(kind), ("type", "id"),
    icon="edit",
               applies=lambda row: row["type"] == kind, may=_may, why=WHY)  # fmt: skip


_REMOVE = Act(
    "remove",
    _("Remove"),
    _("Remove notification target"),
    "DELETE",
    SETTING,
    (),
    ("type", "id"),
    icon="trash",
    dangerous=True,
    may=_may,
    why=WHY,
)
_TEST = Act(
    "test", _("Test"), _("Test notification target"), "POST", SETTING, (), ("type", "id"),
    _("Sends a test notification to this target."),
    shows=lambda answer: "alerts/_tested.html", may=_may, why=WHY,
)  # fmt: skip


def _edit_rule(kind: str) -> Act:
    """`kind` is empty for all rules that have no threshold."""
    threshold = (Field("threshold", THRESHOLDS[kind][1], "number", optional=True),) if kind else ()
    return Act(
        f"edit-{kind}" if kind else "edit",
        _("Edit"),
        _("Edit alert rule"),
        "PUT",
        SETTING,
        fields=(*threshold, _OFF),
        keys=("type", "id"),
        applies=lambda row: kind == (row["id"] if row["id"] in THRESHOLDS else ""),
        may=_may,
        why=WHY,
    )


async def _nodes(request: Any) -> dict[str, Choices]:
    names = sorted(each["node"] for each in await internal_call.ask(request, "GET", "/nodes"))
    return {"nodes": (("", _("All nodes")), *zip(names, names, strict=True))}


_SILENCE = Act("add", _("Add silence"), _("Add silence"), "PUT", SETTING,
               (_ID, Field("about", _("Alert"), "choice", choices=_ANY, optional=True),
                Field("node", _("Node"), "choice", choices="nodes", optional=True),
                Field("until", _("Until"), "moment", _("In UTC.")), _COMMENT),
               icon="plus", fixed={"type": "silence"}, may=_may, why=WHY)  # fmt: skip

CURRENT = Sheet(
    "current", _("Active alerts"), "check",
    (Column("alert", _("Alert"), "drawn"), Column("sentence", _("Message"), "message"), Column("node", _("Node")),
     Column("since", _("Since"), "moment"), Column("state", _("Notification"), "words")),
    current, (_("No active alerts"), _("New alerts appear here and are sent to the notification targets.")),
)  # fmt: skip
HISTORY = Sheet(
    "history", _("History"), "tasks",
    (Column("time", _("Time"), "moment"), Column("what", _("Message"), "message"), Column("node", _("Sent by"))),
    history, (_("No notifications"), _("Sent and failed notifications appear here.")),
)  # fmt: skip
RULES = Sheet(
    "rules", _("Rules"), "check",
    (Column("label", _("Alert"), "words"), Column("limit", _("Threshold")), Column("on", _("Enabled"), "flag")),
    rules, (_("No rules"), ""), of_row=tuple(map(_edit_rule, ("", *THRESHOLDS))),
)  # fmt: skip
TARGETS = Sheet(
    "targets",
    _("Notification targets"),
    "bell",
    (
        Column("id", _("Name"), "name"),
        Column("type_name", _("Type")),
        Column("where", _("Destination")),
        Column("on", _("Enabled"), "flag"),
        Column("comment", _("Comment")),
    ),
    targets,
    (_("No notification targets"), _("Add an SMTP server, a webhook, ntfy or Gotify to receive alerts.")),
    (
        _add("smtp", _("Add SMTP target")),
        _add("webhook", _("Add webhook target")),
        _add("ntfy", _("Add ntfy target")),
        _add("gotify", _("Add Gotify target")),
        _add("heartbeat", _("Add heartbeat")),
    ),
    (_TEST, *(_edit(kind) for kind in TYPES), _REMOVE),
)
SILENCES = Sheet(
    "silences", _("Silences"), "paused",
    (Column("id", _("Name"), "name"), Column("alert", _("Alert"), "words"), Column("node", _("Node")),
     Column("until", _("Until"), "moment"), Column("state", _("Status"), "words"), Column("comment", _("Comment"))),
    silences, (_("No silences"), _("A silence suppresses notifications until it expires.")),
    (_SILENCE,), (replace(_REMOVE, title=_("Remove silence")),), _nodes,
)  # fmt: skip
SHEETS = {sheet.name: sheet for sheet in (CURRENT, HISTORY, RULES, TARGETS, SILENCES)}
