"""The calls that the node which runs a rollout sends to each member."""

from __future__ import annotations

from typing import TypedDict

import msgspec

from cluster.control.rollout_requests import NodeChange


class CheckChange(msgspec.Struct, frozen=True, tag="rollout-check"):
    """Returns a `Preview`."""

    user: str
    change: NodeChange
    local_address: str = ""


class StartChange(msgspec.Struct, frozen=True, tag="rollout-start"):
    """Returns a `Started`."""

    user: str
    change: NodeChange
    confirm_s: int
    local_address: str = ""


class FollowChange(msgspec.Struct, frozen=True, tag="rollout-follow"):
    """Returns an `ApplyState` when the task ends, or after a second. If it failed, the pending changes are discarded,
    provided that they have the digest `discard`."""

    user: str
    upid: str
    discard: str


class Started(TypedDict):
    """`upid` is empty if nothing would change."""

    upid: str
    digest: str


class ApplyState(TypedDict):
    """`status` is the task's, and empty while it runs. `until` is 0 unless it waits for a confirmation."""

    status: str
    failed: bool
    step: str
    until: int


RolloutCall = CheckChange | StartChange | FollowChange
