"""/cluster/alerts: active alerts, rules, targets and silences. `notifications.py` has Proxmox VE's paths."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import UNSET, Meta, UnsetType

from cluster.control.alert_requests import AlertRemove, AlertRule, Alerts, AlertSet, AlertTest
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.permission import AUDIT, perm
from datacenter.api.types import Flag, GuestId, NodeName, Text, Time

Kind = Literal[
    "quorum-lost", "node-gone", "link-down", "latency", "store-read-only", "disk", "certificate", "clock",
    "witness-gone", "task-failed", "configuration", "backup-failed", "backup-unproven", "replication-failed",
    "ha-failed", "ha-unprotected", "storage-full", "storage-health", "update-failed", "renewal-failed",
    "guest-stray", "partial-partition", "snapshot-failed", "node-cpu", "node-memory", "guest-cpu", "guest-memory",
    "guest-filesystem", "guest-stopped", "ceph-health", "metrics-failed",
]  # fmt: skip
Severity = Literal["info", "warning", "critical"]
Type = Literal["rule", "smtp", "sendmail", "webhook", "ntfy", "gotify", "heartbeat", "silence"]
Id = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=64,
        pattern=r"\A[A-Za-z0-9][A-Za-z0-9._-]*\Z",
        description="a name (letters, digits, . - _)",
    ),
]
MODIFY = perm("/", "Sys.Modify")


class SettingParameters(Parameters, kw_only=True):
    type: Type
    id: Id


class SetParameters(SettingParameters, kw_only=True, rename="kebab"):
    disable: bool = False
    local: bool = False
    threshold: Time | None = None
    duration: Annotated[int, Meta(ge=1, le=1440, description="a number of minutes from 1 to 1440")] | None = None
    severity: Severity | None = None
    min_severity: Severity | None = None
    matchers_only: bool | None = None
    tag: Text | None = None
    pool: Text | None = None
    vmid: GuestId | None = None
    about: Kind | None = None
    node: NodeName | None = None
    until: Time | None = None
    comment: Text | None = None
    url: Text | None = None
    template: Text | None = None
    server: Text | None = None
    port: Time | None = None
    mode: Literal["insecure", "starttls", "tls"] | None = None
    username: Text | None = None
    mailfrom: Text | None = None
    mailto: Text | None = None
    secret: Text | None = None


class AlertRow(Row, kw_only=True):
    """An active alert. `told` indicates whether a notification was sent to a target; `silenced` indicates that
    notifications are currently suppressed; `routed` indicates that a target receives this alert."""

    key: str
    kind: str
    node: str
    sentence: str
    since: float
    told: Flag
    silenced: Flag
    routed: Flag
    severity: str
    vmid: int | UnsetType = UNSET


class SettingRow(OpenRow):
    """A rule, target or silence, with the settings for its type. `secret` indicates whether a secret is set; the secret
    itself is not returned."""

    type: str
    id: str
    secret: Flag


class Tested(Row):
    arrived: Flag
    answer: str | UnsetType = UNSET


async def alerts(call: Call, _params: Parameters) -> list[dict[str, Any]]:
    found = await gateway.call(Alerts(user=call.user))
    return [
        {
            "key": one.key,
            "kind": one.kind,
            "node": one.node,
            "sentence": one.sentence,
            "since": one.since_s,
            "told": int(one.told),
            "silenced": int(one.silenced),
            "routed": int(one.key not in found["unrouted"]),
            "severity": one.severity,
            **({"vmid": one.guest} if one.guest else {}),
        }
        for one in found["current"]
    ]


async def settings(call: Call, _params: Parameters) -> list[dict[str, Any]]:
    found = await gateway.call(Alerts(user=call.user))
    return [{**one, "secret": int(one["secret"])} for one in found["settings"]]


async def rules(call: Call, _params: Parameters) -> list[AlertRule]:
    return (await gateway.call(Alerts(user=call.user)))["rules"]


async def put(call: Call, params: SetParameters) -> None:
    names = {"mailfrom": "from", "mailto": "to", "min_severity": "min-severity", "matchers_only": "matchers-only"}
    given = {name: getattr(params, name) for name in params.__struct_fields__ if name not in ("type", "id", "secret")}
    plain = {names.get(name, name): _text(value) for name, value in given.items() if value not in (None, False, "")}
    if params.threshold == 0 and params.id.startswith(("node-", "guest-")):
        plain["threshold"] = "0"  # to be refused; for the other rules, 0 has always selected the default
    if params.matchers_only is not None:  # without it, the stored value is kept
        plain["matchers-only"] = "1" if params.matchers_only else "0"
    value = None if params.secret is None else Secret(params.secret)
    await gateway.call(AlertSet(params.type, params.id, plain, value, call.user))


async def remove(call: Call, params: SettingParameters) -> None:
    await gateway.call(AlertRemove(params.type, params.id, call.user))


async def test(call: Call, params: SettingParameters) -> dict[str, Any]:
    result = await gateway.call(AlertTest(params.type, params.id, call.user), timeout_s=60)
    return {"arrived": int(result["arrived"]), "answer": result["answer"]}


def _text(value: Any) -> str:
    return "1" if value is True else str(value)


_SETTING = "/cluster/alerts/settings/{type}/{id}"
ENDPOINTS = (
    Endpoint("GET", "/cluster/alerts/current", "List the active alerts.", alerts, AUDIT, returns=list[AlertRow]),
    Endpoint("GET", "/cluster/alerts/rules", "List the alert rules in effect.", rules, AUDIT, returns=list[AlertRule]),
    Endpoint(
        "GET", "/cluster/alerts/settings", "List the alert rules, notification targets and silences.", settings, AUDIT,
        returns=list[SettingRow],
    ),
    Endpoint(
        "PUT", _SETTING, "Create or replace an alert rule, notification target or silence.", put, MODIFY, SetParameters,
        secret=True,
    ),
    Endpoint(
        "DELETE", _SETTING, "Delete an alert rule, notification target or silence.", remove, MODIFY, SettingParameters,
    ),
    Endpoint("POST", _SETTING, "Send a test notification to a target.", test, MODIFY, SettingParameters, Tested),
)  # fmt: skip
