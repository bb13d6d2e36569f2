"""Calls between nodes about pending updates and uploaded releases."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec


class DescribeUpdates(msgspec.Struct, frozen=True, tag="updates"):
    """Returns a `NodePlan`. Guests and Ceph are checked only with `plan`."""

    plan: bool = False
    restart: bool = False


class ReleaseCall(msgspec.Struct, frozen=True, tag="updates-release"):
    """`verify` fetches an upload from the node `source`. `activate` then offers it to apt, or `discard` drops it.
    `delete` removes the active release."""

    step: Literal["verify", "activate", "discard", "delete"]
    upload: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{0,32}\Z")] = ""
    source: str = ""


class ReleaseWanted(msgspec.Struct, frozen=True, tag="updates-archive"):
    upload: str


UpdateCall = DescribeUpdates | ReleaseCall
