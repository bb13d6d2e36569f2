"""What libvirt has measured of the machines that run."""

from __future__ import annotations

from typing import Any

from cluster.hypervisor import library as c
from cluster.hypervisor.base import Run, Usage
from cluster.hypervisor.libvirt_connection import Connection, checked, typed_values
from cluster.hypervisor.migrating_qemu import STATE_FOLDER


def run_of(state: int, reason: int) -> Run:
    run = Run(c.STATES.get(state, "running"))
    return Run.IO_ERROR if run is Run.PAUSED and reason == c.PAUSED_IOERROR else run


def usage(libvirt: Connection, lib: c.Libvirt, connection: Any) -> list[Usage]:
    records = lib.ffi.new("virDomainStatsRecord ***")
    count = checked(lib, lib.main.virConnectGetAllDomainStats(connection, c.STATS, records, c.LIST_ACTIVE))
    try:
        found = []
        for index in range(count):
            record = records[0][index]
            if (guest_id := libvirt.guest_of(lib, record.dom)) is not None:
                pid = qemu_pid(lib.ffi.string(lib.main.virDomainGetName(record.dom)).decode())
                values = typed_values(lib, record.params, record.nparams)
                is_busy = "balloon.rss" not in values  # libvirt gave up on the VM's lock, and would wait again
                disk_bytes = (0, 0) if is_busy else _disk_bytes(lib, record.dom)
                found.append(_usage_of(guest_id, pid, values, *disk_bytes))
        return found
    finally:
        lib.main.virDomainStatsRecordListFree(records[0])


def _disk_bytes(lib: c.Libvirt, domain: Any) -> tuple[int, int]:
    """The bytes read and written on all disks, or zeros if the VM has stopped or is detaching a disk.

    The bulk statistics would also send `query-named-block-nodes`, which crashes QEMU 7.2 as a block stream ends."""
    totals = lib.ffi.new("virDomainBlockStatsStruct *")
    if lib.main.virDomainBlockStats(domain, b"", totals, lib.ffi.sizeof(totals[0])) < 0:
        lib.main.virResetLastError()
        return 0, 0
    return totals.rd_bytes, totals.wr_bytes


def qemu_pid(name: str) -> int:
    try:
        return int((STATE_FOLDER / f"{name}.pid").read_bytes())
    except (OSError, ValueError):  # QEMU is starting or has just ended
        return 0


def _usage_of(guest_id: int, pid: int, values: dict[str, Any], disk_read: int, disk_written: int) -> Usage:
    def of_all_nics(key: str) -> int:
        return sum(values.get(f"net.{number}.{key}", 0) for number in range(values.get("net.count", 0)))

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
        disk_read=disk_read,
        disk_written=disk_written,
        net_in=of_all_nics("rx.bytes"),
        net_out=of_all_nics("tx.bytes"),
    )


def sampled_dirty_rate(lib: c.Libvirt, domain: Any) -> int | None:
    """In bytes a second; None until the sample is taken."""
    records = lib.ffi.new("virDomainStatsRecord ***")
    count = checked(lib, lib.main.virDomainListGetStats([domain, lib.ffi.NULL], c.STATS_DIRTY_RATE, records, 0))
    told = typed_values(lib, records[0][0].params, records[0][0].nparams) if count else {}
    lib.main.virDomainStatsRecordListFree(records[0])
    rate_mib_s = told.get("dirtyrate.megabytes_per_second")
    return None if rate_mib_s is None else int(rate_mib_s) << 20
