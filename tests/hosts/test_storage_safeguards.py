"""The safeguards that need the kernel's ZFS, device-mapper and RBD drivers, on one host."""

import pytest

from cluster.errors import Conflict
from lab.debian_hosts import switch
from tests.ceph import cephfs_settings, rbd_settings, running_ceph
from tests.hosts import storages
from tests.hosts.storages import TEMPLATE

MIB = 1 << 20


@pytest.fixture(scope="module")
def node(shared_lab):
    node = shared_lab.node()
    storages.add_zfs(node)
    node.api.put("/storage/tank", sparse=0)
    return node


@pytest.fixture(scope="module")
def zfs(node):
    with storages.driver_of(node, "tank") as driver:
        yield driver


@pytest.fixture(scope="module")
def ceph(node):
    """It speaks only msgr2, and the storage lists its monitor without a port."""
    node.set_clock()
    with running_ceph(f"{switch.NETWORKS['lan']}.1", msgr1=False) as ceph:
        storages.add(node, "krbd", **rbd_settings(ceph, krbd=1))
        ceph.add_file_system()
        yield ceph


def value(node, property, name):
    return node.run("zfs", "get", "-Hp", "-o", "value", property, f"tank/{name}").strip()


def test_a_replica_takes_over_although_its_reservation_does_not_fit(node, zfs):
    name = f"vm-{zfs.new_guest()}-disk-0"
    node.shell(f"zfs create -s -V 1T tank/replica_{name}; zfs snapshot tank/replica_{name}@__replica_a__")
    _, (warning,) = zfs("activate_replica", name=name, generation="a", size=1 << 40)
    assert "refreservation" in warning and zfs("attach", name=name)["is_block"]


def test_a_failover_keeps_the_foreign_snapshots_of_the_replica_and_of_the_stale_volume(node, zfs):
    name = zfs.new_disk()
    node.shell(f"""
        zfs snapshot tank/{name}@stale; zfs create -s -V 8M tank/replica_{name}
        for each in older __replica_a__ newer; do zfs snapshot tank/replica_{name}@$each; done
    """)
    zfs("activate_replica", name=name, generation="a", size=8 * MIB)
    assert zfs("snapshot_names", name=name) == ["older", "newer"]
    assert zfs("snapshot_names", name=f"{name}-stale-0") == ["stale"]
    assert value(node, "refreservation", f"{name}-stale-0") == "0" != value(node, "refreservation", name)


def test_a_stale_dataset_gives_its_mount_point_to_the_replica(node, zfs):
    name = zfs("allocate", guest=zfs.new_guest(), size=8 * MIB, format="subvol")
    node.shell(f"""
        zfs set mountpoint=/run/{name} reservation=1M refreservation=1M tank/{name}; touch /run/{name}/stale
        zfs create tank/replica_{name}; zfs snapshot tank/replica_{name}@__replica_a__
    """)
    zfs("defer_properties", name=name, prefix="replica_", properties=zfs("properties", name=name)[""])
    assert zfs("activate_replica", name=name, generation="a", size=8 * MIB)[1] == []
    assert zfs("attach", name=name)["path"] == f"/run/{name}" != value(node, "mountpoint", f"{name}-stale-0")
    assert not node.run("ls", f"/run/{name}").strip()
    assert (value(node, "reservation", f"{name}-stale-0"), value(node, "refreservation", name)) == ("0", str(MIB))


def test_the_snapshots_of_a_deleted_replica_or_unused_disk_are_named(node, zfs):
    node.task("/qemu", vmid=(vmid := zfs.new_guest()), virtio0="tank:0.004")
    name = f"vm-{vmid}-disk-0"
    node.shell(f"zfs create -s -V 8M tank/replica_{name}; zfs snapshot tank/replica_{name}@weekly tank/{name}@monthly")
    assert "@weekly" in zfs("settle_replicas", guest=vmid, generation="")[1][0]
    for key in ("virtio0", "unused0"):
        node.api.put(f"/nodes/alpha/qemu/{vmid}/config", delete=key)
    assert "@monthly" in str(node.api.get("/cluster/log"))


def test_foreign_data_is_listed_and_properties_are_copied(node, zfs):
    name, twin = (zfs("allocate", guest=zfs.new_guest(), size=8 * MIB, format="subvol") for _ in range(2))
    zfs("snapshot", name=name, act="create", snapshot="own")
    node.run("zfs", "set", "recordsize=16K", "site:note=two\nlines", f"tank/{name}")
    node.shell(f"zfs snapshot tank/{name}@daily tank/{twin}@own; zfs create -o atime=off tank/{name}/child")
    assert zfs("foreign_data", name=name, known=["own"]) == {
        "snapshots": ["daily"],
        "properties": ["recordsize", "site:note"],
        "children": [f"{name}/child"],
    }
    with pytest.raises(Conflict, match="daily"):
        zfs("snapshot", name=name, act="apply", snapshot="own")
    properties = zfs("properties", name=name, with_snapshots=True)
    assert zfs("finish_receiving", name=twin, size=8 * MIB, properties=properties) == []
    assert [value(node, each, twin) for each in ("recordsize", "site:note", "atime")] == ["16384", "two\nlines", "on"]
    assert value(node, "pve-storage:refquota", f"{twin}@own") == str(8 * MIB)


def test_foreign_snapshots_block_a_move_and_are_named_at_deletion(node, zfs):
    node.task("/qemu", vmid=(vmid := zfs.new_guest()), virtio0="tank:0.004")
    node.run("zfs", "snapshot", f"tank/vm-{vmid}-disk-0@daily")
    with pytest.raises(AssertionError, match=r"daily\. Move the disk without deleting"):
        node.task(f"/qemu/{vmid}/move_disk", disk="virtio0", storage="local", delete=1)
    assert "daily" in node.finish(node.api.delete(f"/nodes/alpha/qemu/{vmid}"))


def test_a_dataset_is_mounted_anew_after_a_rollback(node, zfs):
    name = zfs("allocate", guest=zfs.new_guest(), size=8 * MIB, format="subvol")
    zfs("snapshot", name=name, act="create", snapshot="own")
    zfs("snapshot", name=name, act="apply", snapshot="own")
    assert value(node, "mounted", name) == "no"
    node.run("mountpoint", zfs("attach", name=name)["path"])


def test_a_zvol_grows_to_a_multiple_of_its_block_size(node, zfs):
    name = f"vm-{zfs.new_guest()}-disk-0"
    node.run("zfs", "create", "-s", "-b", "4M", "-V", "8M", f"tank/{name}")
    zfs("resize", name=name, size=9 * MIB)
    assert zfs("look", name=name)["size"] == 12 * MIB


def test_a_vm_disk_is_mapped_with_msgr2_and_rxbounce(node, ceph):
    with storages.driver_of(node, "krbd") as rbd:
        device = rbd("attach", name=(name := rbd.new_disk()))["path"]
        options = node.shell(f"head -c 1 {device} >/dev/null; cat /sys/bus/rbd/devices/*/config_info")
        rbd("free", name=name)
    assert "ms_mode=prefer-crc" in options and "rxbounce" in options


def test_a_container_on_rbd_does_not_start_while_another_client_has_it_mounted(node, zfs, ceph):
    storages.add_guest_files(node)
    path = f"/lxc/{(vmid := zfs.new_guest())}"
    node.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs="krbd:0.125", start=1)
    node.task(f"{path}/status/stop")
    # With another name, this mapping is not taken for Quire's own.
    with storages.driver_of(node, "krbd") as rbd:
        rbd("detach", name=(name := f"vm-{vmid}-disk-0"))
    ceph.rbd("rename", f"vms/{name}", "vms/elsewhere")
    mapping = "rbd -c /run/contract/krbd.conf --id quire map -o noshare,ms_mode=prefer-crc vms/elsewhere"
    device = node.shell(mapping).strip()
    ceph.rbd("rename", "vms/elsewhere", f"vms/{name}")
    node.run("mount", "--mkdir", device, "/run/elsewhere")
    with pytest.raises(AssertionError, match="is mounted on alpha"):
        node.task(f"{path}/status/start")
    node.run("umount", "/run/elsewhere")
    node.task(f"{path}/status/start")
    node.task(f"{path}/status/stop")


def test_cephfs_is_mounted_with_msgr2(node, ceph):
    storages.add(node, "cephfs", **cephfs_settings(ceph))
