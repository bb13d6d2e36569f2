"""Creates an OSD. Quire creates the logical volumes itself, because ceph-volume would give them random names."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import psutil

from cluster.ceph.disks import OsdSpec
from cluster.ceph.maps import Daemon
from cluster.errors import Busy, TaskFailed
from cluster.message import Message
from cluster.node.ceph.host import units
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes import devices
from cluster.node.ceph.host.volumes.layout import EXTENT, NewVolume
from cluster.node.ceph.host.volumes.lvm import label_id, volume_name

CREATE_S, ABORT_TRIES, ABORT_PAUSE_S = 1800.0, 120, 0.5
MARKER = "QUIRE_NEW_OSD"  # in the environment of every program that works on the OSD
_OPTIONS = {"block": "--data", "db": "--block.db", "wal": "--block.wal"}


async def create(spec: OsdSpec, volumes: Sequence[NewVolume], log: Log) -> int:
    marker = {MARKER: spec.uuid}
    step = partial(run, log=log, more=marker)
    for each in (one for one in volumes if one.is_first):
        await step("wipefs", "--all", each.disk)  # an empty partition table
        # A fixed alignment, because some enclosures report a huge I/O size, and the planned size must fit.
        label = ("--uuid", label_id(each.role, spec.uuid), "--norestorefile", "--dataalignment", "1m")
        await step("pvcreate", *label, each.disk)
        await step("vgcreate", "--physicalextentsize", f"{EXTENT}b", each.group, each.disk)
    for each in volumes:
        name = volume_name(each.role, spec.uuid)
        await step("lvcreate", "--yes", "--size", f"{each.size}b", "--name", name, each.group)
        await devices.erase_labels(f"/dev/{each.group}/{name}", each.size)
    if spec.reused_id is not None:
        await units.reset(Daemon("osd", str(spec.reused_id)))
    with tempfile.TemporaryDirectory(prefix="quire-lvm-", dir="/run") as folder:
        settings = {"lvm.conf": await run("lvmconfig"), "lvmlocal.conf": _only([each.disk for each in volumes])}
        for name, text in settings.items():
            await asyncio.to_thread(Path(folder, name).write_text, text)
        await step(*command(spec, volumes), timeout_s=CREATE_S, more=marker | {"LVM_SYSTEM_DIR": folder})
    await units.flush()
    if (osd_id := units.activated_osds().get(spec.uuid)) is None:
        raise TaskFailed(Message("ceph-volume did not activate the OSD. See /var/log/ceph/ceph-volume.log."))
    return osd_id


def command(spec: OsdSpec, volumes: Sequence[NewVolume]) -> list[str]:
    words = ["ceph-volume", "lvm", "create", "--bluestore", "--osd-fsid", spec.uuid]
    for each in volumes:
        words += [_OPTIONS[each.role], f"{each.group}/{volume_name(each.role, spec.uuid)}"]
    if spec.encrypted:
        words.append("--dmcrypt")
    if spec.device_class:
        words.append(f"--crush-device-class={spec.device_class}")
    if spec.reused_id is not None:
        words.append(f"--osd-id={spec.reused_id}")
    return words


async def abort(uuid: str) -> None:
    """Kills what a previous daemon has started. systemd usually has, but does not wait for a hung program."""
    for _ in range(ABORT_TRIES):
        if not await asyncio.to_thread(_kill_marked, uuid):
            return
        await asyncio.sleep(ABORT_PAUSE_S)
    raise Busy(Message("An earlier attempt to create the OSD is still waiting for its disk. Check the disk."))


def _kill_marked(uuid: str) -> bool:
    found = False
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error, OSError):
            if process.uids().real == os.getuid() and process.environ().get(MARKER) == uuid:
                process.kill()
                found = True
    return found


def _only(disks: Sequence[str]) -> str:
    """LVM settings that hide all other disks.

    After a failure, ceph-volume destroys every volume that has the new OSD's number, even that of another cluster."""
    accepted = json.dumps([*(f"a|^{each}$|" for each in disks), "r|.*|"])
    return (
        f'devices {{\nglobal_filter = {accepted}\nuse_devicesfile = 0\nhints = "none"\n}}\n'
        'backup {\nbackup_dir = "/etc/lvm/backup"\narchive = 0\n}\n'
    )
