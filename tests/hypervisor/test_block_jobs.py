"""Query a real QEMU's disks, also while a backup begins or a block stream ends."""

import asyncio
import contextlib
import ctypes
import os
import struct
import subprocess
from pathlib import Path

import pytest

from cluster.errors import QuireError, TaskFailed
from cluster.hypervisor.base import Run, has_stopped
from cluster.hypervisor.libvirt import LibvirtHypervisor
from tests.hypervisor.own_libvirt import libvirtd, run_beside

pytestmark = [pytest.mark.root, pytest.mark.slow]

DOMAIN = """<domain type='qemu'><name>quire-100</name><memory>32768</memory><os><type>hvm</type></os><devices>
<controller type='scsi' model='virtio-scsi'/>
<disk><driver type='qcow2'/><source file='{0}/a'/><target dev='sda' bus='scsi'/><alias name='ua-scsi0'/></disk>
<disk><driver type='qcow2'/><source file='{0}/b'/><target dev='sdb' bus='scsi'/><alias name='ua-scsi1'/></disk>
<disk><driver type='qcow2'/><source file='{0}/c'/><target dev='vda' bus='virtio'/></disk>
<disk><driver type='qcow2'/><source file='{0}/d'/><target dev='sdc' bus='sata'/></disk>
<disk><driver type='qcow2'/><source file='{0}/e'/><target dev='sdd' bus='usb'/></disk>
<disk device='floppy'><target dev='fda' bus='fdc'/></disk>
<disk device='cdrom'><target dev='hdc' bus='ide'/></disk></devices></domain>"""
# From linux/fanotify.h
CLASS_CONTENT, NONBLOCK, MARK_ADD, ACCESS_PERM, EVENT_ON_CHILD, ALLOW = 4, 2, 1, 0x20000, 0x8000000, 1
EVENT, RESPONSE = struct.Struct("=16xii"), struct.Struct("=iI")
READ_S = 0.3
QEMU = "qemu-system-x86"  # as the kernel shortens it


@pytest.fixture(scope="module")
def daemon():
    with libvirtd() as started:
        yield started


@pytest.fixture
def disks(tmp_path):
    for name in "bcdez":
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", tmp_path / name, "4M"], check=True)
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", "z", tmp_path / "a"], check=True)
    return tmp_path


@pytest.fixture
async def host(daemon, disks):
    hypervisor = LibvirtHypervisor(daemon[0])
    await hypervisor.start(100, DOMAIN.format(disks), paused=True)
    yield hypervisor
    await hypervisor.stop(100)
    await hypervisor.close()


@contextlib.contextmanager
def slow_storage(folder, on_read):
    """Calls `on_read` with the reader's name when a file in `folder` is read, and delays that read."""
    libc, loop, pending = ctypes.CDLL(None, use_errno=True), asyncio.get_running_loop(), []

    def allow(file):
        os.write(watch, RESPONSE.pack(file, ALLOW))

    def delay():
        for file, pid in EVENT.iter_unpack(os.read(watch, 4096)):
            pending.append((file, loop.call_later(READ_S, allow, file)))
            on_read(Path(f"/proc/{pid}/comm").read_text().strip())

    folder.mkdir()
    watch = libc.fanotify_init(CLASS_CONTENT | NONBLOCK, os.O_RDONLY)
    assert watch >= 0, os.strerror(ctypes.get_errno())
    try:
        mask = ctypes.c_uint64(ACCESS_PERM | EVENT_ON_CHILD)
        assert libc.fanotify_mark(watch, MARK_ADD, mask, -1, bytes(folder)) == 0, os.strerror(ctypes.get_errno())
        loop.add_reader(watch, delay)
        yield str(folder)
    finally:
        loop.remove_reader(watch)
        os.close(watch)
        for file, timer in pending:
            timer.cancel()
            os.close(file)


async def test_the_bytes_of_all_disks_are_counted(host):
    """libvirt returns no total if it lacks the figures of one drive, so the VM has one on each bus."""
    for disk, command in (("scsi0", "write 0 64k"), ("scsi1", "write 0 8k"), ("scsi1", "read 0 4k")):
        line = f'qemu-io -d ua-{disk} "aio_{command}"'
        for each in (line, f'qemu-io -d ua-{disk} "aio_flush"'):
            await host.monitor(100, "human-monitor-command", {"command-line": each})
    (usage,) = await host.usage()
    assert (usage.disk_read, usage.disk_written) == (4 << 10, 72 << 10)


async def test_a_vm_survives_queries_of_its_nodes_while_a_backup_begins(host, tmp_path):
    queries = []

    def query(_reader):
        queries.append(asyncio.create_task(host.monitor(100, "query-named-block-nodes")))

    with slow_storage(tmp_path / "buffer", query) as buffer:
        await host.backups.begin(100, {"scsi0": str(tmp_path / "a")}, buffer, "first", [])
    assert await asyncio.gather(*queries)
    assert os.stat(f"{buffer}/scsi0.qcow2").st_mode & 0o077 == 0
    await host.backups.end(100)
    assert await host.running() == {100: Run.PAUSED}


async def test_a_backup_that_is_canceled_as_it_begins_can_be_ended(host, tmp_path):
    def cancel(reader):
        if reader == QEMU and not beginning.cancelling():
            beginning.cancel()

    paths = {"scsi0": str(tmp_path / "a")}
    with slow_storage(tmp_path / "buffer", cancel) as buffer:
        beginning = asyncio.create_task(host.backups.begin(100, paths, buffer, "first", []))
        with pytest.raises(asyncio.CancelledError):
            await beginning
        await host.backups.end(100)
    assert await host.monitor(100, "query-jobs") == []
    (other := tmp_path / "other").mkdir()
    assert await host.backups.begin(100, paths, str(other), "second", [])


async def test_a_vm_survives_polls_while_a_block_stream_ends(host, daemon):
    stream = await asyncio.create_subprocess_exec("virsh", "-c", daemon[0], "blockpull", "quire-100", "sda", "--wait")

    async def poll():
        while stream.returncode is None:
            await host.usage()

    await asyncio.gather(poll(), poll(), stream.wait())
    assert stream.returncode == 0
    assert await host.running() == {100: Run.PAUSED}


async def test_a_vm_with_an_io_thread_survives_its_backup(host, daemon, disks):
    """An adopted VM keeps its IO threads on every QEMU."""
    await host.stop(100)
    xml = DOMAIN.format(disks).replace("<devices>", "<iothreads>1</iothreads><devices>")
    await host.start(100, xml.replace("'virtio-scsi'/>", "'virtio-scsi'><driver iothread='1'/></controller>"))
    beginning = host.backups.begin(100, {"scsi0": str(disks / "a")}, str(disks), "first", [])
    if (await host.monitor(100, "query-version"))["qemu"]["major"] < 10:
        with pytest.raises(TaskFailed, match="IO threads"):
            await beginning
    else:
        export = f"nbd+unix:///scsi0?socket={(await beginning)['scsi0'].socket}"
        run_beside(daemon[1], "qemu-img", "compare", export, str(disks / "z"))
    assert await host.running() == {100: Run.RUNNING}


async def test_a_vm_has_stopped_as_soon_as_a_query_fails_because_qemu_exits(host):
    assert not await has_stopped(host, 100)
    with pytest.raises(QuireError):
        await host.monitor(100, "quit")
        for _ in range(10_000):
            await host.monitor(100, "query-block")
    assert await has_stopped(host, 100)
