"""Ceph's state at one moment. Safety rules get a fresh one; pages and alerts get the latest that was published."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

Kind = Literal["mon", "mgr", "osd", "mds"]
RESTART_ORDER: tuple[Kind, ...] = ("mon", "mgr", "osd", "mds")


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
    id: int
    host: str
    uuid: str = ""
    is_up: bool = True
    is_in: bool = True
    is_destroyed: bool = False
    device_class: str = ""
    crush_weight: float = 0.0
    size: int = 0  # from the CRUSH weight while it is down
    used: int = 0
    pgs: int = 0
    device: str = ""
    serial: str = ""
    version: str = ""


class Pool(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`stored` and `available` count one copy; `used` counts all. `device_class` is empty if the rule takes any."""

    id: int
    name: str
    size: int = 3
    min_size: int = 2
    pg_num: int = 0
    is_erasure: bool = False
    failure_domain: str = "host"
    buckets: int | None = None  # the usable ones of a failure domain such as rack; None for host and osd
    device_class: str = ""
    applications: tuple[str, ...] = ()
    stored: int = 0
    used: int = 0
    available: int = 0
    objects: int = 0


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
    def data_pools(self) -> list[Pool]:
        """All except the manager's own."""
        return [each for each in self.pools if each.name not in (".mgr", "device_health_metrics")]

    def osd(self, osd_id: int) -> Osd | None:
        return next((each for each in self.osds if each.id == osd_id), None)

    def daemons_on(self, host: str) -> list[Daemon]:
        return [
            *(Daemon("mon", each.name) for each in self.monitors if each.host == host),
            *(Daemon("mgr", each.name) for each in self.managers if each.host == host),
            *(Daemon("osd", str(each.id)) for each in self.osds if each.host == host),
            *(Daemon("mds", each.name) for each in self.metadata_servers if each.host == host),
        ]

    def _all_pgs_are(self, *wanted: str) -> bool:
        states = [set(each.split("+")) for each in self.pg_states]
        is_known = self.has_manager and bool(states or not self.pools)
        return is_known and all(each.issuperset(wanted) and "stale" not in each for each in states)
