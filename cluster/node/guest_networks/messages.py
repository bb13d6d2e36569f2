"""The status group's message about virtual networks."""

from __future__ import annotations

import msgspec

from cluster.network.vnets.report import NodeReport


class VnetsReported(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """Sent when the report changes, and when a node joins the group."""

    report: NodeReport
