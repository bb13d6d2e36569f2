"""The response of `GET /cluster/ceph/summary`. Sizes are in bytes, and rates per second. None means unknown."""

from __future__ import annotations

from typing import Literal, TypedDict

Severity = Literal["error", "warning", "info"]
State = Literal["none", "ok", "warning", "error", "unknown"]
LOCKED_OUT = "LOCKED_OUT"  # the code of the finding on a former member


class Finding(TypedDict):
    """A health check or a notice. `summary` and `details` are Ceph's own words."""

    code: str
    severity: Severity
    title: str
    cause: str
    fix: str
    summary: str
    details: list[str]
    is_muted: bool


class ServiceRow(TypedDict):
    name: str
    host: str
    is_up: bool
    state: str
    address: str
    version: str


class OsdRow(TypedDict):
    id: int
    host: str
    uuid: str
    is_up: bool
    is_in: bool
    is_destroyed: bool
    device_class: str
    crush_weight: float
    size: int
    used: int | None
    pgs: int | None
    device: str
    serial: str
    version: str


class PoolRow(TypedDict):
    """`stored` and `available` count one copy; `used` counts all."""

    id: int
    name: str
    size: int
    min_size: int
    pg_num: int
    is_erasure: bool
    failure_domain: str
    buckets: int | None
    device_class: str
    applications: list[str]
    stored: int | None
    used: int | None
    available: int | None
    objects: int | None


class FileSystemRow(TypedDict):
    name: str
    metadata_pool: str
    data_pools: list[str]
    is_active: bool


class Capacity(TypedDict):
    """`stored` and `available` count one copy. `tolerance` is a sentence about the failure of one more node."""

    raw_total: int
    raw_used: int
    stored: int
    available: int
    full_in_days: int | None
    tolerance: str


class Rates(TypedDict):
    time: int
    read_bytes: int
    write_bytes: int
    read_ops: int
    write_ops: int
    recovery_bytes: int


class Recovery(TypedDict):
    """`degraded` and `misplaced` count copies of objects. `progress` runs from 0 to 1."""

    degraded: int
    misplaced: int
    progress: float
    is_running: bool
    remaining_s: int | None


class Summary(TypedDict):
    """`state` is `none` without any Ceph cluster, and `unknown` if it does not respond. Then `checks` has the reason,
    and the daemons and pools are not listed. `storage` is empty for the cluster that Quire has deployed, and `storages`
    lists the storages of other clusters. `notices` are about releases, and do not affect `state`."""

    state: State
    headline: str
    is_deployed: bool
    storage: str
    storages: list[str]
    fsid: str
    versions: list[str]
    checks: list[Finding]
    notices: list[Finding]
    monitors: list[ServiceRow]
    managers: list[ServiceRow]
    metadata_servers: list[ServiceRow]
    osds: list[OsdRow]
    pools: list[PoolRow]
    file_systems: list[FileSystemRow]
    flags: list[str]
    noout_hosts: list[str]
    pg_states: dict[str, int]
    capacity: Capacity | None
    rates: Rates | None
    history: list[Rates]
    recovery: Recovery | None
