"""Requests about alerts, and their rules, targets and silences."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.request import Request
from cluster.model import AlertState
from cluster.secret import Secret


class AlertRule(TypedDict):
    """The settings in effect for one kind of alert. `duration` is in minutes."""

    id: str
    title: str
    severity: str
    disable: int
    threshold: NotRequired[int]
    duration: NotRequired[int]


class AlertOverview(TypedDict):
    leads: bool  # this node sends the notifications
    current: list[AlertState]
    settings: list[dict[str, str | bool]]  # type, id and the properties; `secret` is only whether one is set
    rules: list[AlertRule]
    unrouted: list[str]  # the keys of the current alerts that no target receives


class TestResult(TypedDict):
    arrived: bool
    answer: str


class Alerts(Request[AlertOverview], tag="alert.list"):
    user: str = "root@pam"


class AlertSet(Request[None], tag="alert.set"):
    """Creates or replaces a rule, target or silence. `value` is its secret: None keeps it, and empty deletes it."""

    type: str
    id: str
    properties: dict[str, str] = {}
    value: Secret | None = None
    user: str = "root@pam"


class AlertRemove(Request[None], tag="alert.remove"):
    type: str
    id: str
    user: str = "root@pam"


class AlertTest(Request[TestResult], tag="alert.test"):
    """Sends a test notification to a target."""

    type: str
    id: str
    user: str = "root@pam"
