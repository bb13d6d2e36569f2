"""Which pools may be destroyed, and what goes with them."""

import pytest

from cluster.control.disk_requests import DestroyPool
from cluster.errors import Conflict, NotFound
from cluster.host_disks import teardown
from cluster.host_disks.inventory import Device, Facts
from cluster.storage.definition import storages

POOL, ROOT = "data,pve,twi-a-tz--,", "root,pve,-wi-ao----,"


def check_thin(*rows, name="data", **options):
    report = [dict(zip(teardown.LVM_FIELDS.split(","), row.split(","), strict=True)) for row in rows]
    teardown.check_thin_pool(DestroyPool("root@pam", name, "pve", **options), report)


def test_a_thin_pool_must_be_empty_and_alone_on_the_disks_to_wipe():
    check_thin(POOL, ROOT, "vm-100-disk-0,other,Vwi---tz-k,data")
    with pytest.raises(Conflict, match="contains mine"):
        check_thin(POOL, "mine,pve,Vwi---tz-k,data")
    with pytest.raises(Conflict, match="also hold pve/root"):
        check_thin(POOL, ROOT, cleanup_disks=True)
    with pytest.raises(NotFound):
        check_thin(POOL, ROOT, name="root")


@pytest.mark.parametrize("rest", ["yes\t/tank\ntank/a\t-\t-", "yes\t/tank\ntank@a\t-\t-", "no\t/tank", "yes\tlegacy"])
def test_a_zfs_pool_that_may_hold_data_is_refused(rest):
    assert teardown.only_mount_point("tank", "tank\tyes\t/my tank\n") == "/my tank"
    with pytest.raises(Conflict):
        teardown.only_mount_point("tank", f"tank\t{rest}\n")


def test_a_disk_with_other_partitions_is_not_wiped():
    disks = [Device(name, {}, partitions=[Device(f"{name}{n}", {}) for n in (1, 9)]) for name in ("sda", "sdb")]
    facts = Facts(disks, types={"/dev/sda9": ("6a945a3b-1dd2-11b2-99a6-080020736631", "")})
    assert [each.name for each in teardown.devices_to_wipe({"/dev/sda1", "/dev/sdb1"}, facts)] == ["sda", "sdb1"]
    with pytest.raises(Conflict, match="/dev/md0"):
        teardown.devices_to_wipe({"/dev/md0"}, facts)


def test_only_the_storages_on_the_pool_go_with_it():
    defined = storages(b"zfspool: one\n\tpool tank/a\n\nzfspool: two\n\tpool tank2\n\nrbd: tank\n\tpool tank\n")
    assert [each.name for each in defined if teardown.is_on_pool(each, DestroyPool("root@pam", "tank"))] == ["one"]


def test_a_thin_pool_is_identified_by_its_volume_group_too():
    thin, zfs = DestroyPool("root@pam", "data", "pve"), DestroyPool("root@pam", "data")
    defined = storages(b"lvmthin: one\n\tvgname pve\n\tthinpool data\n\nlvmthin: two\n\tvgname b\n\tthinpool data\n")
    assert [each.name for each in defined if teardown.is_on_pool(each, thin)] == ["one"]
    facts = Facts([], groups={"a": "pve", "b": "data"}, pools={"c": "data", "d": "pve"})
    assert (teardown.members_of(thin, facts), teardown.members_of(zfs, facts)) == ({"a"}, {"c"})
