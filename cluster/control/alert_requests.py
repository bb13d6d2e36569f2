"""Requests about alerts, and their rules, targets and silences."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request
from cluster.model import AlertState
from cluster.secret import Secret


class AlertOverview(TypedDict):
    leads: bool  # this node sends the notifications
    current: list[AlertState]
    settings: list[dict[str, str | bool]]  # type, id and the properties; `secret` is only whether one is set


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
