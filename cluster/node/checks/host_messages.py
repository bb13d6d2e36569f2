"""The status group's messages for host checks. Each node evaluates its own facts, so adding a check changes neither."""

from __future__ import annotations

import msgspec

from cluster.health.hosts.facts import Platform
from cluster.health.hosts.findings import HostFinding


class HostChecksRequest(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """Every node reports its platform. Those in `nodes` also run their checks."""

    id: str
    nodes: tuple[str, ...]


class HostReport(msgspec.Struct, array_like=True, tag=True, frozen=True):
    id: str
    platform: Platform
    findings: tuple[HostFinding, ...] = ()
