"""Requests about a rollout: a change to the host network that is applied to several nodes, one at a time."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

import msgspec

from cluster.control.access_requests import Flag
from cluster.control.request import Request
from cluster.control.responses import TaskStarted

ROLLOUT_TASK = "netrollout"
Action = Literal["create", "update", "delete", "apply"]
Status = Literal["waiting", "applying", "applied", "unchanged", "failed", "skipped", "unknown"]


class NodeChange(msgspec.Struct, frozen=True):
    """One node's part. `settings` are the parameters of the node's own network API, as text.

    `digest` identifies the node's pending changes, and allows applying them too. The action `apply` applies only those.
    """

    node: str
    action: Action
    iface: str = ""
    settings: dict[str, str] = {}
    digest: str = ""


class NodeCheck(TypedDict):
    """`changes` is a diff. `confirm` is set if addresses or routes change. With `error`, the node refuses the change,
    and `errors` has the reasons by parameter."""

    node: str
    changes: str
    confirm: Flag
    warnings: list[str]
    error: NotRequired[str]
    errors: NotRequired[dict[str, str]]


class NodeProgress(TypedDict):
    """`message` is the current step or the reason for a failure. `upid` is the node's own task. With `until`, the node
    waits for a confirmation until that time."""

    node: str
    status: Status
    message: NotRequired[str]
    upid: NotRequired[str]
    until: NotRequired[int]


class RolloutCheck(Request[list[NodeCheck]], tag="network.rollout.check"):
    """`local_address` is the address of this host that the caller uses."""

    user: str
    changes: list[NodeChange]
    local_address: str = ""


class RolloutStart(Request[TaskStarted], tag="network.rollout.start"):
    """With `confirm_s`, a node whose addresses or routes change rolls back unless it is confirmed in that time."""

    user: str
    changes: list[NodeChange]
    confirm_s: int = 0
    local_address: str = ""


class RolloutProgress(Request[list[NodeProgress]], tag="network.rollout.progress"):
    user: str
    upid: str
