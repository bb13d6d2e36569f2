"""Controls Debian's systemd units for Ceph."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Sequence

from cluster.ceph.maps import Daemon, Kind
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.ceph.host import drop_ins
from cluster.node.ceph.host.drop_ins import UNITS
from cluster.node.ceph.host.files import write
from cluster.node.ceph.host.programs import run
from cluster.node.power import systemd
from cluster.storage import durable

STOP_S = 400.0  # systemd waits 90 s four times for a daemon that hangs on a dead disk


def require_systemd() -> None:
    if not systemd.is_running():
        raise Unavailable(Message("This action requires systemd, which is not running on this host."))


async def prepare(kind: Kind) -> None:
    """Call it before creating a daemon of this kind."""
    require_systemd()
    for path, text in drop_ins.FILES[kind].items():
        await asyncio.to_thread(write, path, text)
    await run("systemctl", "enable", "ceph.target", f"ceph-{kind}.target", "ceph-crash.service")  # also reloads
    await run("systemctl", "start", "--no-block", "ceph-crash.service")


async def running(daemons: Sequence[Daemon]) -> dict[Daemon, bool]:
    if not daemons or not systemd.is_running():
        return dict.fromkeys(daemons, False)
    pids = await systemd.systemctl("show", "--value", "--property=MainPID", *map(_unit, daemons))
    return {daemon: pid != "0" for daemon, pid in zip(daemons, pids.split(), strict=True)}


async def start(daemon: Daemon) -> None:
    """At boot, ceph-volume starts an OSD. If its own unit were enabled, it would use up its starts before that."""
    require_systemd()
    if daemon.kind != "osd":
        await run("systemctl", "enable", "--no-reload", _unit(daemon))
        await flush()
    await reset(daemon)
    await run("systemctl", "start", _unit(daemon))


async def reset(daemon: Daemon) -> None:
    """The units allow only three starts in 30 minutes. This fails for a unit that is not loaded."""
    await systemd.systemctl("reset-failed", _unit(daemon), may_fail=True)


async def stop(daemon: Daemon) -> None:
    require_systemd()
    await run("systemctl", "stop", _unit(daemon), timeout_s=STOP_S)


async def remove(daemon: Daemon) -> None:
    await stop(daemon)
    await run("systemctl", "disable", "--no-reload", "--runtime", _unit(daemon))
    await run("systemctl", "disable", _unit(daemon))
    await reset(daemon)
    await flush()


def activated_osds() -> dict[str, int]:
    """By UUID, the OSDs that ceph-volume activates at boot. This record remains when a disk is gone."""
    names = (each.name for each in UNITS.glob("multi-user.target.wants/ceph-volume@lvm-*"))
    return {found[2]: int(found[1]) for name in names if (found := re.search(r"@lvm-(\d+)-(.+)\.service", name))}


async def stop_activation(osd_id: int, uuid: str) -> None:
    """The unit has KillMode=none, and may still be waiting for its disk."""
    await systemd.systemctl("kill", _activation(osd_id, uuid), may_fail=True)
    await run("systemctl", "stop", _activation(osd_id, uuid))
    await systemd.systemctl("reset-failed", _activation(osd_id, uuid), may_fail=True)


async def disable_activation(osd_id: int, uuid: str) -> None:
    await run("systemctl", "disable", "--no-reload", _activation(osd_id, uuid))
    await flush()


async def flush() -> None:
    """systemctl does not sync its links, so a power loss could undo them."""
    folders = (*UNITS.glob("ceph*.wants"), *UNITS.glob("multi-user.target.wants"), UNITS)
    with contextlib.suppress(FileNotFoundError):  # systemctl deletes empty ones
        await asyncio.to_thread(durable.flush, *folders)


async def purge() -> None:
    present = [path for files in drop_ins.FILES.values() for path in files if path.exists()]
    for path in present:
        path.unlink()
        with contextlib.suppress(OSError):  # it has other files
            path.parent.rmdir()
    if present and systemd.is_running():
        await run("systemctl", "daemon-reload")


def _unit(daemon: Daemon) -> str:
    return f"ceph-{daemon.kind}@{daemon.id}.service"


def _activation(osd_id: int, uuid: str) -> str:
    return f"ceph-volume@lvm-{osd_id}-{uuid}.service"
