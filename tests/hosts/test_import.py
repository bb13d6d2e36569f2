"""Imports to block devices, which only a whole host has."""

import hashlib
import os

import pytest

from lab.appliances import BACKUP, pack_ova, pack_vma
from tests.hosts.storages import add_thin_pool, add_zfs


@pytest.mark.parametrize("add_pool", [add_thin_pool, add_zfs])
def test_an_ova_and_a_vma_backup_arrive_on_a_pool(lab, tmp_path, add_pool):
    node, disk = lab.node(), tmp_path / "disk.raw"
    add_pool(node, "data")
    scan = ("zfs",) if add_pool is add_zfs else ("lvmthin", "data")
    assert node.run("pvesm", "scan", *scan).split() == ["data"]
    disk.write_bytes((os.urandom(5000) + bytes(100_000) + os.urandom(200_000)).ljust(4 << 20, b"\0"))
    backup = pack_vma(
        {"qemu-server.conf": "scsi0: old:vm-900-disk-0\n"}, {"drive-scsi0": disk}, tmp_path / f"{BACKUP}.zst"
    )
    node.write(f"/var/lib/vz/dump/{backup.name}", backup.read_bytes())
    node.write("/root/web.ova", pack_ova(disk, tmp_path / "web.ova").read_bytes())
    node.task("/qemu", vmid=100, archive=f"local:backup/{backup.name}", storage="data")
    node.run("qm", "importovf", "101", "web.ova", "data")
    for vmid in (100, 101):
        path = node.api.get(f"/nodes/alpha/storage/data/content/vm-{vmid}-disk-0")["path"]
        assert node.run("sha256sum", path).split()[0] == hashlib.sha256(disk.read_bytes()).hexdigest()
