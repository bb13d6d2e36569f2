"""The observations that preflight checks evaluate. Nodes send these to each other, so the fields are fixed."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

UDP_PORT, UDP_PORTS = 5405, 8  # corosync's, one for each link
UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class LinkFacts:
    """`mtu` is 0 if unknown. `bond` and `lacp` are the mode and LACP rate of a bond below the interface. `shared`
    describes heavy traffic on the same network."""

    number: int
    address: str
    interface: str = ""
    mtu: int = 0
    bond: str = ""
    lacp: str = ""
    shared: str = ""


@dataclass(frozen=True, slots=True)
class NodeFacts:
    """`resolves` maps host names to their addresses on this node. `synchronised` is None if the kernel does not report
    it. `corosync_package` is the Debian package version, if there is one."""

    name: str
    time_s: float = 0.0
    time_source: str = ""
    synchronised: bool | None = None
    version: str = ""
    corosync: str = ""
    cpu_vendor: str = UNKNOWN
    cpu_model: str = UNKNOWN
    free_bytes: int = 0
    ssh: bool = False
    links: tuple[LinkFacts, ...] = ()
    resolves: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    corosync_package: str = ""


@dataclass(frozen=True, slots=True)
class Way:
    """A connection test between two nodes. `passed` is None if it could not run. Round trip, loss and packet size are
    set only if packets were echoed. `address` is set for the web server, which is on no particular link."""

    source: str
    target: str
    link: int
    protocol: str
    port: int
    passed: bool | None
    round_trip_ms: float | None = None
    loss: float | None = None
    size: int = 0
    size_passed: bool | None = None
    address: str = ""


@dataclass(frozen=True, slots=True)
class Wanted:
    """The name, link addresses and node ID that a joining node requests."""

    name: str
    addresses: Mapping[int, str]
    node_id: int | None = None


@dataclass(frozen=True, slots=True)
class Listed:
    """A member's entry in the nodelist."""

    name: str
    node_id: int
    addresses: Mapping[int, str]


@dataclass(frozen=True, slots=True)
class MemberSurvey:
    """A member's system information and connectivity test results. `apart_s` is how far its clock is ahead of the
    responding node's."""

    facts: NodeFacts
    ways: tuple[Way, ...] = ()
    apart_s: float = 0.0


@dataclass(frozen=True, slots=True)
class SurveyResult:
    """`now_s` is the responding node's clock, and `took_s` the duration of the survey."""

    nodes: tuple[MemberSurvey, ...]
    now_s: float
    took_s: float
