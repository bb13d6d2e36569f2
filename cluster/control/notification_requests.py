"""Requests of /cluster/notifications, which is Proxmox VE's view of the alerts' targets and matchers."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.request import Request
from cluster.secret import Secret

NotificationValues = dict[str, str | int | list[str]]


class NotificationEntry(TypedDict):
    type: str
    origin: str
    values: NotificationValues


class NotificationConfig(TypedDict):
    entries: list[NotificationEntry]
    digest: str


class FieldValue(TypedDict):
    field: str
    value: str
    comment: NotRequired[str]


class Notifications(Request[NotificationConfig], tag="notification.list"):
    """All targets and matchers, or the one with this type and name."""

    user: str
    type: str = ""
    name: str = ""


class NotificationFieldValues(Request[list[FieldValue]], tag="notification.field-values"):
    user: str


class NotificationSet(Request[None], tag="notification.set"):
    """Creates a target or matcher, or changes the given values. `value` is its password or token, and `secrets` are
    a webhook's, one on each line."""

    type: str
    name: str
    user: str
    create: bool = False
    values: NotificationValues = {}
    value: Secret | None = None
    secrets: Secret | None = None
    delete: list[str] = []
    digest: str = ""


class NotificationRemove(Request[None], tag="notification.remove"):
    type: str
    name: str
    user: str


class NotificationTest(Request[None], tag="notification.test"):
    """Fails unless the test notification arrives."""

    name: str
    user: str
