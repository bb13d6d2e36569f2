"""Which disks an OSD may take, and what belongs to it. tests/hosts runs the real LVM."""

from dataclasses import replace

import pytest

from cluster.ceph.disks import ExtraDevice, OsdSpec
from cluster.errors import Conflict
from cluster.host_disks.commands import GIB
from cluster.host_disks.facts import read_device
from cluster.host_disks.inventory import Device, Facts
from cluster.node.ceph.host.volumes import layout
from cluster.node.ceph.host.volumes.lvm import Lvm, label_id, parse

ONE, TWO = (f"{digit * 8}-0000-4000-8000-000000000000" for digit in "12")
EMPTY = Lvm()


def device(name, serial="", gib=100, **files):
    return Device(name, {"size": str(gib << 21), "serial": serial, **files})


def disk(found, lvm=EMPTY, others=(), boot="boot", **facts):
    groups = {each.path: each.group for each in lvm.physical}
    return layout.describe(found, Facts([found, *others], groups, **facts), lvm, boot)


def on_sdc(*volumes, group="ceph-a", label="x", free=50 * GIB, path="/dev/sdc"):
    """`volumes` are names with tags."""
    common = {"vg_name": group, "lv_size": "1", "lv_time": "", "devices": f"{path}(0)"}
    rows = [{"lv_name": name, "lv_uuid": name, "lv_tags": tags, **common} for name, tags in volumes]
    return parse([{"pv_name": path, "pv_uuid": label, "vg_name": group, "vg_free": str(free)}], rows)


def tagged(role, uuid=TWO, fsid="ours"):
    return f"lv-{uuid}", f"ceph.type={role},ceph.osd_id=4,ceph.osd_fsid={uuid},ceph.cluster_fsid={fsid}"


SDB, SDC = device("sdb", "B"), device("sdc", "C")


@pytest.mark.parametrize(
    ("now", "reason"),
    [
        (disk(SDB, mounts={"/dev/sdb": "/srv"}), "mounted at /srv"),
        (disk(SDB, guests={"/dev/sdb": 100}), "guest 100"),
        (disk(SDB, types={"/dev/sdb": ("", "ceph_bluestore")}), "holds data"),
        (disk(replace(SDB, is_remote=True)), "SAN"),
        (disk(replace(SDB, udev={"DM_MULTIPATH_DEVICE_PATH": "1"})), "multipath"),
        (disk(SDB, others=[device("sdd", "B")]), "same serial number as /dev/sdd"),
        (disk(device("sdb", "B", ro="1")), "read-only"),
        (disk(device("sdb", "other")), "replaced or renamed"),
        (disk(device("sdd", "B")), "replaced or renamed"),
    ],
)
def test_a_disk_that_changed_after_its_selection_is_refused(now, reason):
    with pytest.raises(Conflict, match=reason):
        layout.plan(OsdSpec(uuid=ONE, disk=disk(SDB)), [now], EMPTY, "ours")


@pytest.mark.parametrize("parent", ["session3", "rport-2:0-1", "nvme-fabrics", "ata1"])
def test_san_disks_are_recognized_by_their_transport(tmp_path, parent):
    (tmp_path / "sdb").symlink_to(tmp_path / parent / "block/sdb")
    assert read_device(tmp_path / "sdb").is_remote == (parent != "ata1")


def test_only_a_serial_number_identifies_a_disk_after_it_is_attached_again():
    assert disk(SDB).identity == disk(device("sdd", "B", diskseq="9"), boot="next").identity
    unnamed = (disk(device("vdb")), disk(device("vdb", diskseq="9")), disk(device("vdb"), boot="next"))
    assert len({each.identity for each in unnamed}) == 3


@pytest.mark.parametrize(
    ("lvm", "reason"),
    [
        (on_sdc(tagged("block")), "in use by osd.4"),
        (on_sdc(tagged("db", fsid="theirs")), "in use by osd.4"),
        (on_sdc(("home", "")), "volume group"),
        (on_sdc(tagged("db"), free=10 * GIB), "free space"),
    ],
)
def test_a_database_joins_only_this_clusters_databases(lvm, reason):
    def plan(lvm):
        spec = OsdSpec(uuid=ONE, disk=disk(SDB), db=ExtraDevice(disk(SDC)), wal=ExtraDevice(disk(SDC)))
        return layout.plan(spec, [disk(SDB), disk(SDC, lvm)], lvm, "ours")

    assert [each.is_first for each in plan(EMPTY)] == [True, True, False]
    assert [each.is_first for each in plan(on_sdc(tagged("db")))] == [True, False, False]
    with pytest.raises(Conflict, match=reason):
        plan(lvm)


def test_only_siblings_share_a_data_disk():
    lvm = on_sdc(tagged("block"))
    (volume,) = layout.plan(OsdSpec(uuid=ONE, disk=disk(SDC), siblings=(ONE, TWO)), [disk(SDC, lvm)], lvm, "ours")
    assert (volume.group, round(volume.size / GIB)) == ("ceph-a", 50)
    with pytest.raises(Conflict, match="in use"):
        layout.plan(OsdSpec(uuid=ONE, disk=disk(SDC)), [disk(SDC, lvm)], lvm, "ours")


@pytest.mark.parametrize(
    ("lvm", "is_erased"),
    [
        (on_sdc(group="", label=label_id("block", ONE)), True),
        (on_sdc(label=label_id("db", ONE)), True),
        (on_sdc((f"osd-block-{ONE}", "")), True),
        (on_sdc(tagged("block", ONE)), True),
        (on_sdc(group=""), False),
        (on_sdc(tagged("db", ONE), tagged("db", TWO), label=label_id("db", ONE)), False),
        (on_sdc(tagged("block", ONE), group="system"), False),
        (on_sdc(group="reused", label=label_id("block", ONE)), False),
    ],
)
def test_removal_erases_only_a_disk_that_holds_nothing_else(lvm, is_erased):
    assert bool(lvm.exclusive_disks(ONE)) == is_erased


def test_an_osd_without_its_disk_is_listed_but_a_guests_osd_is_not():
    (osd,) = on_sdc(tagged("block"), path="/dev/zd16").osds({ONE: 7}, "ours")
    assert (osd.id, osd.uuid, osd.fsid, osd.volumes) == (7, ONE, "ours", ())


@pytest.mark.parametrize(
    ("lvm", "facts", "is_only_ceph"),
    [
        (on_sdc(tagged("block")), {}, True),
        (on_sdc(group=f"ceph-{ONE}"), {}, True),
        (on_sdc(group="ceph-backup"), {}, False),
        (on_sdc(tagged("block"), ("home", "")), {}, False),
        (on_sdc(tagged("block"), group="pve"), {}, False),
        (on_sdc(tagged("block")), {"guests": {"/dev/sdc": 100}}, False),
    ],
)
def test_a_disk_can_be_wiped_with_its_osds_only_if_nothing_else_uses_it(lvm, facts, is_only_ceph):
    assert disk(replace(SDC, holders=["dm-3"]), lvm, **facts).ceph_devices == ("/dev/sdc",) * is_only_ceph
