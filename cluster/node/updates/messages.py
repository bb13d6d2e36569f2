"""The call for another node's pending updates."""

from __future__ import annotations

import msgspec


class DescribeUpdates(msgspec.Struct, frozen=True, tag="updates"):
    """Returns a `NodePlan`. Guests and Ceph are checked only with `plan`."""

    plan: bool = False
    restart: bool = False
