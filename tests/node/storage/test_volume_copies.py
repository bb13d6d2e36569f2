"""Copies of a volume to another node, from a pool, and from a VM that has the file open."""

import asyncio
import socket

import pytest

from cluster.control.command_requests import VolumeExport
from cluster.control.storage_requests import VolumeCopy
from cluster.errors import Conflict, NotFound
from cluster.guests.config import parse
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.node.migration.calls import Answer
from cluster.node.volume_copies.handlers import VolumeCopyHandlers
from cluster.node.volume_copies.messages import ReceiveVolume
from cluster.node.volume_copies.target import CopyTarget
from tests.ceph import running_ceph
from tests.hypervisor.own_libvirt import libvirtd
from tests.node.guests.pair import ROOT, Pair
from tests.node.guests.pool_readers import RbdReader

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

SOURCE, COPY, DATA = "local:9999/vm-9999-a.raw", "local:9999/vm-9999-b.raw", "cXVpcmU="
STREAM = (4 << 20).to_bytes(8, "little") + b"quire".ljust(4 << 20, b"\0")


class Copying(Pair):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.alpha, self.beta = (each.guests for each in self.nodes.values())

    async def open_line(self, name, wanted):
        if isinstance(wanted, ReceiveVolume):
            return Answer(CopyTarget(self.beta.disks, self.beta.migration.transfers).receive(wanted))
        return await super().open_line(name, wanted)

    async def create(self, volume):
        await self.alpha.disks.empty(9999, volume, 4 << 20)
        await self.alpha.disks.act(volume, "fill", data=DATA)

    async def copy(self, volume, target, node=""):
        started = await VolumeCopyHandlers(self.alpha, lambda: ["beta"]).copy(VolumeCopy(ROOT, volume, target, node))
        return await self.nodes["alpha"].outcome(started["upid"])

    async def export(self, volume: str, snapshot: str = "") -> tuple[str, bytes]:
        with socket.create_server(path := str(self.folder / f"s{snapshot}"), family=socket.AF_UNIX) as listener:
            request = VolumeExport(volume, "raw+size", path, snapshot=snapshot)
            started = await VolumeCopyHandlers(self.alpha, list).export_volume(request)
            with listener.accept()[0] as stream, stream.makefile("rb") as file:
                data = await asyncio.to_thread(file.read)
        return await self.nodes["alpha"].outcome(started["upid"]), data

    async def check_copies(self, volume, target):
        """On this node, and to the other one."""
        for node, guests, copy in (("alpha", self.alpha, target), ("beta", self.beta, COPY)):
            assert await self.copy(volume, copy, node) == "OK"
            assert await guests.disks.act(copy, "dump") == DATA
        assert not list(self.folder.rglob("*partial*"))
        await self.close()


async def test_a_volume_on_the_other_node_is_not_replaced(tmp_path):
    pair = Copying(tmp_path)
    await pair.create(SOURCE)
    await pair.beta.disks.empty(9999, SOURCE, 1 << 20)
    assert "already exists" in await pair.copy(SOURCE, SOURCE, "beta")
    assert await pair.beta.disks.act(SOURCE, "dump") == ""
    await pair.check_copies(SOURCE, COPY)


async def test_a_volume_of_a_guest_on_another_node_is_refused(tmp_path):
    pair = Copying(tmp_path)
    await pair.create(shared := "nas:9999/vm-9999-a.raw")
    await pair.beta.files.create(100, parse(f"scsi1: {shared}\n".encode()), ROOT)
    with pytest.raises(Conflict, match="used by guest 100 on beta"):
        await pair.copy(shared, COPY)


@pytest.mark.corosync
async def test_a_running_vm_keeps_the_file_that_is_copied(monkeypatch):
    with libvirtd(own_network=True) as (address, folder):
        hypervisor = LibvirtHypervisor(address)
        monkeypatch.setattr("tests.node.guests.pair.SimulatedHypervisor", lambda _: hypervisor)
        pair = Copying(folder)
        await pair.create(SOURCE)
        await pair.alpha.files.create(100, parse(f"kvm: 0\nfreeze: 1\nmemory: 64\nscsi1: {SOURCE}\n".encode()), ROOT)
        try:
            assert await pair.nodes["alpha"].outcome(pair.alpha.power.start(100, ROOT)) == "OK"
            assert await pair.export(SOURCE) == ("OK", STREAM)
            assert "is in use" in (await pair.export(SOURCE, "old"))[0]
            await pair.check_copies(SOURCE, COPY)
            assert "vm-9999-a.raw" in str(await hypervisor.monitor(100, "query-block"))
            assert await hypervisor.monitor(100, "query-block-jobs") == []
        finally:
            await hypervisor.stop(100)
            await hypervisor.close()


@pytest.mark.exhaustive
async def test_a_pool_volume_is_copied_from_a_temporary_snapshot(tmp_path):
    with running_ceph() as ceph:
        pair = Copying(tmp_path, RbdReader(ceph).files)
        await pair.create(volume := "nas:vm-9999-a")
        await pair.alpha.disks.act(volume, "snapshot", act="create", snapshot="__copy__")  # as a crash leaves it
        assert await pair.export(volume) == ("OK", STREAM)
        await pair.check_copies(volume, "nas:vm-9999-b")
        with pytest.raises(NotFound):
            await pair.alpha.disks.act(volume, "snapshot", act="delete", snapshot="__copy__")
