"""ZFS and thin pools are destroyed only when they are empty, and their disks can then be used again."""

import pytest

from demo.visitor import Refused
from tests.hosts import storages

NODE, CLEANUP = "/nodes/alpha", "cleanup-config=1&cleanup-disks=1"


@pytest.fixture(scope="module")
def node(shared_lab):
    node = shared_lab.node()
    node.run("true")  # opens the SSH connection, which outlives each test
    return node


def check_refused(node, pool, reason):
    with pytest.raises(Refused, match=reason):
        node.api.delete(pool)


def check_volumes_are_kept(node, pool, storage):
    """Also copies and streams a volume, which needs a real pool."""
    content = f"/storage/{storage}/content"
    node.api.post(NODE + content, vmid=9999, filename="vm-9999-a", size="8M")
    node.shell(f"echo copied | dd of=$(pvesm path {storage}:vm-9999-a) conv=fsync,nocreat")
    node.task(f"{content}/vm-9999-a", target="vm-9999-b")
    node.shell(f"pvesm export {storage}:vm-9999-b raw+size - | pvesm import {storage}:vm-9999-c raw+size -")
    node.task(f"{content}/vm-9999-c", target=f"local:9999/{storage}.raw")
    assert node.run("head", "-c", "6", f"/var/lib/vz/images/9999/{storage}.raw") == "copied"
    for name in ("vm-9999-a", "vm-9999-b", "vm-9999-c"):
        check_refused(node, pool, "it contains .*vm-9999")
        node.finish(node.api.delete(f"{NODE}{content}/{name}"))


def destroy(node, pool, storage):
    """Returns the disks that have become free."""

    def unused():
        return {each["devpath"] for each in node.api.get(f"{NODE}/disks/list?type=unused&skipsmart=1")}

    before = unused()
    node.finish(node.api.delete(pool))
    assert storage not in [each["storage"] for each in node.api.get("/storage")]
    return unused() - before


def test_a_thin_pool(node):
    storages.add_thin_pool(node)
    pool = f"{NODE}/disks/lvmthin/thin?volume-group=thin&{CLEANUP}"
    check_volumes_are_kept(node, pool, "thin")
    (disk,) = destroy(node, pool, "thin")
    check_refused(node, pool, "no such thin pool")
    node.task("/disks/lvmthin", name="thin", device=disk)
    node.finish(node.api.delete(f"{NODE}/disks/lvmthin/thin?volume-group=thin"))
    assert node.run("vgs", "--noheadings", "--options", "lv_count", "thin").strip() == "0"


def test_a_zfs_pool(node):
    storages.add_zfs(node)
    pool = f"{NODE}/disks/zfs/tank?{CLEANUP}"
    check_volumes_are_kept(node, pool, "tank")
    for change, reason, undo in (
        ("touch /tank/notes", "contains /tank/notes", "rm /tank/notes"),
        ("zfs snapshot tank@old", "contains tank@old", "zfs destroy tank@old"),
        ("mount -t tmpfs none /tank", "another file system", "umount /tank"),
        ("echo 'mp0: /tank,mp=/a' >/etc/pve/lxc/900.conf", "CT 900", "rm /etc/pve/lxc/900.conf"),
    ):
        node.shell(change)
        check_refused(node, pool, reason)
        node.shell(undo)
    disks = destroy(node, pool, "tank")
    check_refused(node, pool, "does not exist")
    node.task("/disks/zfs", name="tank", devices=",".join(disks), raidlevel="mirror")
