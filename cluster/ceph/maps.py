"""Ceph's state at one moment. Safety rules get a fresh one; pages and alerts get the latest that was published."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

Kind = Literal["mon", "mgr", "osd", "mds"]
RESTART_ORDER: tuple[Kind, ...] = ("mon", "mgr", "osd", "mds")
MANAGER_POOLS = (".mgr", "device_health_metrics")  # Ceph creates these itself


class Daemon(Struct, frozen=True, order=True):
    kind: Kind
    id: str

    def __str__(self) -> str:
        return f"{self.kind}.{self.id}"


class Service(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A monitor, manager or metadata server. A monitor is up if it is in the quorum."""

    name: str
    host: str
    is_up: bool = True
    state: str = ""  # active, standby, up:active and so on
    address: str = ""  # an IP address
    version: str = ""  # of the running daemon, such as 18.2.7


class Osd(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`location` has the type and name of each CRUSH bucket above it. Without any, it is where a new OSD would be."""

    id: int
    host: str
    uuid: str = ""
    is_up: bool = True
    is_in: bool = True
    is_destroyed: bool = False
    device_class: str = ""
    crush_weight: float = 0.0
    reweight: float = 1.0  # the share of its data that it keeps while it is in
    size: int = 0  # from the CRUSH weight while it is down
    used: int = 0
    pgs: int = 0
    device: str = ""
    serial: str = ""
    version: str = ""
    hostname: str = ""  # on which it last started
    location: tuple[tuple[str, str], ...] = ()

    @property
    def daemon(self) -> Daemon:
        return Daemon("osd", str(self.id))

    @property
    def accepts_data(self) -> bool:
        """Also while it is down. An OSD with the CRUSH weight 0 is being drained."""
        return self.is_in and self.crush_weight > 0

    def bucket(self, kind: str) -> str:
        """Empty if no bucket of this type is above it."""
        if kind == "osd":
            return f"osd.{self.id}"
        for its_kind, name in self._buckets:
            if its_kind == kind:
                return name
        return ""

    def is_below(self, bucket: str) -> bool:
        return any(name == bucket for _kind, name in self._buckets)

    @property
    def _buckets(self) -> tuple[tuple[str, str], ...]:
        return self.location or (("host", self.host), ("root", "default"))


class Take(Struct, frozen=True):
    """A part of a CRUSH rule. `levels` has the type and number of the buckets that each step chooses.

    A number below 1 is added to the pool's size. An empty `root` or `device_class` stands for any."""

    root: str = ""
    device_class: str = ""
    levels: tuple[tuple[str, int], ...] = (("host", 0),)


class Rule(Struct, frozen=True):
    id: int = 0
    name: str = "replicated_rule"
    takes: tuple[Take, ...] = (Take(),)
    is_erasure: bool = False

    @property
    def failure_domain(self) -> str:
        """The type of the buckets that get at most one copy."""
        levels = self.takes[-1].levels
        return next((kind for kind, count in reversed(levels) if count != 1), levels[0][0])

    @property
    def device_class(self) -> str:
        """Empty unless all copies are on one class."""
        classes = {each.device_class for each in self.takes}
        return classes.pop() if len(classes) == 1 else ""


class Pool(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`stored`, `available` and `quota` count one copy; `used` counts all. `available` ignores the quota.

    `groups` are the sets of OSDs that serve its placement groups. They are read only while Ceph is not clean.
    `placed` is the number of copies that crushtool finds for its worst group, if known; 0 if none of them runs."""

    id: int
    name: str
    size: int = 3
    min_size: int = 2
    pg_num: int = 0
    is_erasure: bool = False
    data_chunks: int = 0  # of an erasure code
    rule: Rule = Rule()
    placed: int | None = None
    has_stand_ins: bool = False  # the former OSDs of every group still serve it
    groups: frozenset[frozenset[int]] = frozenset()
    applications: tuple[str, ...] = ()
    stored: int = 0
    used: int = 0
    available: int = 0
    quota: int = 0
    objects: int = 0
    is_full: bool = False  # by its quota, or because one of its OSDs is

    @property
    def copies_needed(self) -> int:
        """To restore the data."""
        return (self.data_chunks or self.min_size) if self.is_erasure else 1


class FileSystem(Struct, frozen=True, kw_only=True):
    name: str
    metadata_pool: str
    data_pools: tuple[str, ...]
    is_active: bool


class Check(Struct, frozen=True, kw_only=True, omit_defaults=True):
    code: str
    severity: str
    summary: str
    details: tuple[str, ...] = ()
    is_muted: bool = False


class Activity(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Rates are per second. The other fields count copies of objects."""

    read_bytes: int = 0
    write_bytes: int = 0
    read_ops: int = 0
    write_ops: int = 0
    recovery_bytes: int = 0
    recovery_objects: int = 0
    copies: int = 0
    degraded: int = 0
    misplaced: int = 0
    unfound: int = 0


class Maps(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Without an active manager, `pg_states` and all usage are outdated."""

    fsid: str
    health: str = "HEALTH_OK"
    checks: tuple[Check, ...] = ()
    monitors: tuple[Service, ...] = ()
    managers: tuple[Service, ...] = ()
    metadata_servers: tuple[Service, ...] = ()
    osds: tuple[Osd, ...] = ()
    pools: tuple[Pool, ...] = ()
    rules: tuple[Rule, ...] = ()  # empty if the key may not read the CRUSH map
    creating_pools: tuple[int, ...] = ()  # some of their first placement groups have never peered
    file_systems: tuple[FileSystem, ...] = ()
    flags: tuple[str, ...] = ()
    noout_hosts: tuple[str, ...] = ()
    pg_states: dict[str, int] = {}  # such as {"active+clean": 33}
    activity: Activity = Activity()
    nearfull_ratio: float = 0.85
    backfillfull_ratio: float = 0.9
    require_osd_release: str = ""
    has_osd_usage: bool = True  # a storage's key may not be allowed to read it

    @property
    def has_manager(self) -> bool:
        return any(each.is_up and each.state == "active" for each in self.managers)

    @property
    def is_active(self) -> bool:
        """Whether all data can be read and written."""
        return self._all_pgs_are("active")

    @property
    def is_clean(self) -> bool:
        """Whether all data also has all of its copies."""
        return self._all_pgs_are("active", "clean")

    @property
    def is_moving(self) -> bool:
        """Whether Ceph is restoring or moving copies, or is about to."""
        return any(
            word in state for state in self.pg_states for word in ("backfill", "recover", "peering", "activating")
        )

    @property
    def data_pools(self) -> list[Pool]:
        """All except the manager's own."""
        return [each for each in self.pools if each.name not in MANAGER_POOLS or "rbd" in each.applications]

    def osd(self, osd_id: int) -> Osd | None:
        return next((each for each in self.osds if each.id == osd_id), None)

    def daemons_on(self, host: str) -> list[Daemon]:
        return [
            *(Daemon("mon", each.name) for each in self.monitors if each.host == host),
            *(Daemon("mgr", each.name) for each in self.managers if each.host == host),
            *(each.daemon for each in self.osds if each.host == host),
            *(Daemon("mds", each.name) for each in self.metadata_servers if each.host == host),
        ]

    def _all_pgs_are(self, *wanted: str) -> bool:
        states = [set(each.split("+")) for each in self.pg_states]
        is_known = self.has_manager and bool(states or not self.pools)
        return is_known and all(each.issuperset(wanted) and "stale" not in each for each in states)
