"""A node without Ceph's packages wipes the OSD disks of another cluster, as after a reinstallation."""

import pytest

from demo.visitor import Refused

OSD, CLUSTER = (f"{digit * 8}-0000-4000-8000-000000000000" for digit in "12")
TAGS = f"--addtag ceph.osd_id=3 --addtag ceph.osd_fsid={OSD} --addtag ceph.cluster_fsid={CLUSTER}"


def test_each_disk_of_a_former_osd_is_wiped_by_itself(lab):
    node = lab.node()
    data, fast = (node.run("realpath", node.add_disk(each)).strip() for each in ("data", "fast"))
    for disk, role in ((data, "block"), (fast, "db")):
        node.shell(f"vgcreate ceph-{role} {disk}; lvcreate -y -L 64m -n osd-{role}-{OSD} {TAGS} ceph-{role}")
    node.shell("lvcreate -y -L 8m -n home ceph-db")

    def row(path):
        return next(each for each in node.api.get("/nodes/alpha/disks/list") if each["devpath"] == path)

    assert "osd.3" in row(data)["former_osd"] and "in_use" not in row(data)
    with pytest.raises(Refused, match="volume group ceph-db"):
        node.api.put("/nodes/alpha/disks/wipedisk", disk=fast)
    node.finish(node.api.put("/nodes/alpha/disks/wipedisk", disk=data))
    assert "used" not in row(data)
    assert node.run("lvs", "--noheadings", "-o", "lv_name", "ceph-db").split() == ["home", f"osd-db-{OSD}"]
    node.run("lvremove", "-y", "ceph-db/home")
    node.finish(node.api.put("/nodes/alpha/disks/wipedisk", disk=fast))
    assert "used" not in row(fast) and "ceph" not in node.run("dmsetup", "ls")
