"""What libvirt has measured of the machines that run."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial
from typing import Any

from cluster.hypervisor import library as c
from cluster.hypervisor.base import Run, Usage
from cluster.hypervisor.libvirt_connection import (
    Connection,
    checked,
    listed_domains,
    typed_values,
)
from cluster.hypervisor.migrating_qemu import STATE_FOLDER


def run_of(state: int, reason: int) -> Run:
    run = Run(c.STATES.get(state, "running"))
    return Run.IO_ERROR if run is Run.PAUSED and reason == c.PAUSED_IOERROR else run


def usage(libvirt: Connection, streaming: Collection[int], lib: c.Libvirt, connection: Any) -> list[Usage]:
    """Omits the disks of the `streaming` guests: QEMU 7.2 crashes if they are queried just as a block stream ends."""
    if not streaming:
        return _usages(libvirt, lib, partial(lib.main.virConnectGetAllDomainStats, connection, c.STATS), c.LIST_ACTIVE)
    found: list[Usage] = []
    with listed_domains(lib, connection, c.LIST_ACTIVE) as domains:
        for is_streaming, wanted in ((False, c.STATS), (True, c.STATS_WITHOUT_DISKS)):
            if some := [each for each in domains if (libvirt.guest_of(lib, each) in streaming) == is_streaming]:
                query = partial(lib.main.virDomainListGetStats, [*some, lib.ffi.NULL], wanted)
                found += _usages(libvirt, lib, query, 0)
    return found


def _usages(libvirt: Connection, lib: c.Libvirt, query: Callable[[Any, int], int], flags: int) -> list[Usage]:
    records = lib.ffi.new("virDomainStatsRecord ***")
    count = checked(lib, query(records, flags))
    try:
        found = []
        for index in range(count):
            record = records[0][index]
            if (guest_id := libvirt.guest_of(lib, record.dom)) is not None:
                pid = qemu_pid(lib.ffi.string(lib.main.virDomainGetName(record.dom)).decode())
                found.append(_usage_of(guest_id, pid, typed_values(lib, record.params, record.nparams)))
        return found
    finally:
        lib.main.virDomainStatsRecordListFree(records[0])


def qemu_pid(name: str) -> int:
    try:
        return int((STATE_FOLDER / f"{name}.pid").read_bytes())
    except (OSError, ValueError):  # QEMU is starting or has just ended
        return 0


def _usage_of(guest_id: int, pid: int, values: dict[str, Any]) -> Usage:
    def total(group: str, key: str) -> int:
        return sum(values.get(f"{group}.{number}.{key}", 0) for number in range(values.get(f"{group}.count", 0)))

    available, unused = values.get("balloon.available", 0), values.get("balloon.usable", 0)
    return Usage(
        guest_id=guest_id,
        pid=pid,
        run=run_of(values.get("state.state", 1), values.get("state.reason", 0)),
        cpu_ns=values.get("cpu.time", 0),
        memory_host=values.get("balloon.rss", 0) * 1024,
        memory_guest=(available - unused) * 1024 if available and unused else 0,
        memory_total=available * 1024,
        balloon_size=values.get("balloon.current", 0) * 1024,
        balloon_max=values.get("balloon.maximum", 0) * 1024,
        disk_read=total("block", "rd.bytes"),
        disk_written=total("block", "wr.bytes"),
        net_in=total("net", "rx.bytes"),
        net_out=total("net", "tx.bytes"),
        disks={
            values[f"block.{number}.name"]: values.get(f"block.{number}.allocation", 0)
            for number in range(values.get("block.count", 0))
        },
    )


def sampled_dirty_rate(lib: c.Libvirt, domain: Any) -> int | None:
    """In bytes a second; None until the sample is taken."""
    records = lib.ffi.new("virDomainStatsRecord ***")
    count = checked(lib, lib.main.virDomainListGetStats([domain, lib.ffi.NULL], c.STATS_DIRTY_RATE, records, 0))
    told = typed_values(lib, records[0][0].params, records[0][0].nparams) if count else {}
    lib.main.virDomainStatsRecordListFree(records[0])
    rate_mib_s = told.get("dirtyrate.megabytes_per_second")
    return None if rate_mib_s is None else int(rate_mib_s) << 20
