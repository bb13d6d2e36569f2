"""The host never interprets a guest's disk. The tests share one host, and run in order."""

import json

import pytest

from cluster.formats.lvm_filter import GUEST_LINKS
from lab.debian_hosts import image, qemu, switch
from tests.ceph import rbd_settings, running_ceph
from tests.hosts import initramfs, package, storages
from tests.hosts.node import wait_for
from tests.places import on_the_machines_network

CONFIG = "/nodes/alpha/qemu/100/config"
HOST_DISKS = ("tank0", "tank1", "thin")
CONTENTS = ("raid", "lvm", "hostpv", "btrfs", "bcache", "hostroot", "zfs", "table")
PASSED = [f"/dev/disk/by-id/virtio-{each}" for each in CONTENTS]
THIN = [f"/dev/thin/vm-101-{each}" for each in CONTENTS]
ZVOLS = [f"/dev/zvol/tank/vm-101-{each}" for each in CONTENTS]
# `hostpv`, `hostroot` and `zfs` have the UUIDs or names of the host's own. `table` has four of them as partitions.
MAKE_CONTENTS = """
mkdir /root/contents; cd /root/contents
truncate -s 8M raid vm-900-lvm bcache hostroot; truncate -s 64M zfs; truncate -s 114M btrfs; truncate -s 92M table
loop=$(losetup --find --show raid)
mdadm --create /dev/md9 --quiet --run --force -l1 -n1 --bitmap=internal --homehost=nas $loop
udevadm settle; mdadm --stop /dev/md9; losetup --detach $loop
loop=$(losetup --find --show vm-900-lvm)
vgcreate --devices $loop -s 1M guest $loop; lvcreate --devices $loop -an -Zn -l1 -n root guest
losetup --detach $loop; mv vm-900-lvm lvm
dd if=/dev/disk/by-id/virtio-thin of=hostpv bs=1M count=1
mkfs.btrfs --quiet --label data btrfs
make-bcache --bdev bcache
mkfs.ext4 -q -L root -U $(findmnt -no UUID /) hostroot
zpool create -m none -t guest tank $PWD/zfs; zpool export guest
printf 'label: gpt\\n1M,8M\\n9M,8M\\n17M,8M\\n25M,64M\\n' | sfdisk --quiet table
start=1; for each in hostroot raid lvm zfs; do
    dd if=$each of=table bs=1M seek=$start conv=sparse,notrunc; start=$((start + 8))
done
"""


@pytest.fixture(scope="module")
def scanners(shared_lab):
    return image.scanners(shared_lab.image, on_the_machines_network())


@pytest.fixture(scope="module")
def node(shared_lab, scanners):
    node = shared_lab.node()
    node.run("tar", "x", "-C", "/", stdin=package.run("tar", "c", "-C", scanners, "usr"))
    storages.add_zfs(node)
    storages.add_thin_pool(node)
    return node


def copy(content, device):
    return f"dd if=/root/contents/{content} of={device} bs=64K conv=sparse,fsync,nocreat status=none"


def devices(node):
    """By kernel name: the partitions, and the devices that are stacked on it."""
    # As a list, lsblk shows only one parent of a device.
    rows, found = json.loads(node.run("lsblk", "--json", "--tree", "--output", "KNAME"))["blockdevices"], {}
    while rows:
        children = (row := rows.pop()).get("children", [])
        found[row["kname"]] = [each["kname"] for each in children]
        rows += children
    return found


def names(node, paths):
    return [each.removeprefix("/dev/") for each in node.run("realpath", "-e", *paths).split()]


def exist(node, *paths):
    return len(node.run("realpath", "-e", *paths, check=False).split()) == len(paths)


def hidden(node):
    return set(node.shell(f"ls {GUEST_LINKS}", check=False).split())


def interpreted(node, paths):
    """What the host has found on these devices: partitions, stacked devices, and links that name their content."""
    node.run("udevadm", "settle")
    own, stacked = dict(zip(names(node, paths), paths, strict=True)), devices(node)
    found = [(path, each) for name, path in own.items() for each in stacked[name]]
    links = node.shell("find /dev/disk -type l -printf '%p %l\\n' | grep -E 'uuid/|label/|lvm-pv'").splitlines()
    found += [(own[name], link) for link, target in map(str.split, links) if (name := target.split("/")[-1]) in own]
    return found + [(own[name], "not hidden") for name in sorted(own.keys() - hidden(node))]


def await_ignored(node, paths):
    try:
        wait_for("the host ignores the disks", lambda: not interpreted(node, paths), 900)
    except AssertionError as error:
        error.add_note(str(interpreted(node, paths)))
        raise


def alerts(node):
    return json.dumps(node.api.get("/cluster/alerts/current"))


def assert_host_is_unaffected(node):
    assert node.shell("findfs LABEL=root; findfs UUID=$(findmnt -no UUID /)").split() == ["/dev/vda"] * 2
    assert "ID_BTRFS_READY" not in node.shell("cat /run/udev/data/b*")
    assert node.shell("pvs --noheadings -o pv_name 2>&1").split() == [
        f"/dev/{names(node, ['/dev/disk/by-id/virtio-thin'])[0]}"
    ]
    node.api.post("/nodes/alpha/storage/thin/content", vmid=100, filename="vm-100-new", size="4M")
    node.run("lvremove", "--force", "thin/vm-100-new")


def test_an_upgrade_stops_what_the_host_has_assembled_and_writes_nothing(node):
    node.task("/qemu", vmid=100, **storages.SMALL_VM, virtio0="thin:0.125", scsi1="thin:0.125")
    node.shell(MAKE_CONTENTS)
    mirror = ["/dev/thin/vm-100-disk-0", "/dev/thin/vm-100-disk-1"]
    others = ["/dev/zvol/tank/vm-100-table", "/dev/thin/vm-100-bcache"]
    node.shell(f"""
        systemctl stop quire-node
        rm /etc/udev/rules.d/*-quire-*; sed -i /Quire/d /etc/lvm/lvmlocal.conf; udevadm control --reload
        mdadm --create /dev/md0 --quiet --run -l1 -n2 --assume-clean --bitmap=internal --homehost=nas {" ".join(mirror)}
        udevadm settle; mdadm --stop /dev/md0
        zfs create -s -V 128M tank/vm-100-table
        lvcreate -V 32M -T thin/thin -n vm-100-bcache; lvcreate -V 32M -T thin/thin -n vm-999-of-the-host
        udevadm settle; {copy("table", others[0])}; {copy("bcache", others[1])}
        mkfs.ext4 -q -L own /dev/thin/vm-999-of-the-host
        udevadm settle; udevadm trigger --settle --action=add {" ".join(mirror + others)}
        echo 'LABEL=own /srv/own ext4 defaults 0 0' >>/etc/fstab; mount --mkdir /srv/own
    """)
    wait_for(
        "the host has assembled all of it",
        lambda: exist(node, "/dev/bcache0", "/dev/guest/root"),
    )
    assert node.run("cat", "/proc/mdstat").count("auto-read-only") == 2
    # The guest reformats a disk of its mirror.
    node.shell(f"dd if=/dev/urandom of={mirror[1]} bs=1M count=2 oflag=direct")
    checksums = f"for each in {' '.join(mirror)}; do dd if=$each bs=1M count=2 iflag=direct | md5sum; done"
    before = node.shell(checksums)

    node.run("systemctl", "start", "quire-node")
    await_ignored(node, mirror + others)
    assert node.shell(checksums) == before
    node.wait_for_api()
    node.api.put(CONFIG, delete="scsi1", force=1)
    assert node.run("lvs", "thin").count("vm-100-disk") == 1


def test_a_volume_that_the_host_mounts_stays_visible(node):
    assert names(node, ["/dev/disk/by-label/own"]) == names(node, ["/dev/thin/vm-999-of-the-host"])
    wait_for("the alert names it", lambda: "is mounted at /srv/own" in alerts(node), 600)


def test_no_signature_on_any_kind_of_disk_is_interpreted(node):
    for each in CONTENTS:
        node.add_disk(each, 128 << 20)
    # One has a name that the next boot gives to another disk.
    paths = [f"/dev/{names(node, PASSED[:1])[0]}", *PASSED[1:]]
    node.api.put(CONFIG, **{f"virtio{number}": path for number, path in enumerate(paths, 1)})
    node.task("/qemu/100/status/start")
    node.task("/qemu/100/status/stop")
    assert interpreted(node, PASSED) == []
    for content, *targets in zip(CONTENTS, PASSED, THIN, ZVOLS, strict=True):
        node.shell(f"""
            lvcreate -V 128M -T thin/thin -n vm-101-{content}; zfs create -s -V 128M tank/vm-101-{content}
            udevadm settle; for each in {" ".join(targets)}; do {copy(content, "$each")}; done
        """)
    derived = [
        "/dev/thin/snap_vm-101-raid_one",
        "/dev/thin/vm-101-trash-0123abcd-raid",
        "/dev/zvol/tank/replica_vm-101-table",
    ]
    node.shell(f"""
        lvcreate -s -kn -n snap_vm-101-raid_one thin/vm-101-raid
        lvcreate -s -kn -n vm-101-trash-0123abcd-raid thin/vm-101-raid
        zfs snapshot tank/vm-101-table@one; zfs clone tank/vm-101-table@one tank/replica_vm-101-table
        blockdev --rereadpt {PASSED[-1]} {ZVOLS[-1]}
        udevadm settle; udevadm trigger --settle --action=add {" ".join(PASSED + THIN + ZVOLS)}
    """)
    assert interpreted(node, PASSED + THIN + ZVOLS + derived) == []
    assert_host_is_unaffected(node)


def test_a_containers_image_is_not_interpreted_but_an_administrators_loop_device_is(node):
    storages.add_guest_files(node)
    node.task("/lxc", vmid=102, ostemplate=storages.TEMPLATE, rootfs="local:0.125")
    node.run("e2label", file := "/var/lib/vz/images/102/vm-102-disk-0.raw", "root")
    node.task("/lxc/102/status/start")
    assert interpreted(node, node.run("losetup", "-nO", "NAME", "-j", file).split()) == []
    node.task("/lxc/102/status/stop")
    loop = node.run("losetup", "--find", "--show", "--partscan", "--read-only", THIN[CONTENTS.index("btrfs")]).strip()
    node.run("udevadm", "settle")
    assert names(node, ["/dev/disk/by-label/data"]) == names(node, [loop])
    node.run("losetup", "--detach", loop)


def test_an_array_that_a_scan_assembles_is_stopped_again(node):
    node.run("mdadm", "--assemble", "/dev/md5", THIN[0])
    await_ignored(node, THIN)


def test_the_hosts_pool_is_imported_although_guests_have_pools_of_its_name(node):
    guid = node.run("zpool", "get", "-Ho", "value", "guid", "tank")
    node.shell("udevadm settle; zpool export tank")
    wait_for("the pool is back", lambda: node.run("zpool", "get", "-Ho", "value", "guid", "tank", check=False) == guid)
    wait_for("the zvols are back", lambda: exist(node, *ZVOLS))
    assert interpreted(node, ZVOLS) == []


def test_a_hotplugged_multipath_disk_keeps_its_paths_but_not_its_partitions(node):
    node.shell("""
        modprobe dm_multipath; modprobe scsi_debug dev_size_mb=96 add_host=2 vpd_use_hostno=0; udevadm settle
        printf 'label: gpt\\n1M,8M\\n' | sfdisk --quiet /dev/sda; udevadm settle
    """)
    node.shell("multipath -a /dev/sda; multipath /dev/sda; udevadm settle")
    path = f"/dev/mapper/{node.shell('cat /sys/block/sda/holders/*/dm/name').strip()}"
    node.task("/qemu/100/status/start")
    node.api.put(CONFIG, virtio9=path)
    await_ignored(node, [path])
    node.task("/qemu/100/status/stop")
    node.shell(copy("table", path))
    node.run("udevadm", "trigger", "--settle", "--action=add", path)
    (name,) = names(node, [path])
    assert interpreted(node, [path, "/dev/sda", "/dev/sdb"]) == [("/dev/sda", name), ("/dev/sdb", name)]


def test_a_start_hides_a_disk_without_a_serial_number_but_none_that_the_host_needs(node):
    spare, listed = node.add_disk("spare", 16 << 20), node.add_disk("listed", 16 << 20)
    loop = node.shell(f"""
        vgextend thin {spare} >&2; mkfs.ext4 -q -L listed {listed}
        echo 'LABEL=listed /srv/listed ext4 noauto 0 0' >>/etc/fstab
        truncate -s 16M /root/plain; mkfs.ext4 -q -L plain /root/plain; losetup --find --show /root/plain
        udevadm settle
    """).strip()
    node.task("/qemu", vmid=103, **storages.SMALL_VM, virtio0=spare, virtio1=listed, virtio2=loop)
    node.task("/qemu/103/status/start")
    reasons = ("belongs to the volume group thin.", "is listed in /etc/fstab.")
    wait_for("the alerts name both", lambda: all(each in alerts(node) for each in reasons), 600)
    node.task("/qemu/103/status/stop")
    assert interpreted(node, [loop]) == []
    assert {(spare, "not hidden"), (listed, "/dev/disk/by-label/listed")} <= {*interpreted(node, [spare, listed])}
    assert "diskseq" not in node.shell("cat /etc/udev/rules.d/*-quire-*")
    node.run("vgreduce", "thin", spare)


def test_the_host_boots_from_its_own_disk_with_debians_initramfs(node, scanners):
    initrd = initramfs.build(node, scanners)
    options = qemu.KERNEL_OPTIONS.replace(
        "root=/dev/vda", f"root=UUID={node.run('findmnt', '-no', 'UUID', '/').strip()}"
    )
    node.shell("zpool sync; sync")
    node.power_off()
    node.devices = ["-initrd", str(initrd), "-append", f"{options} lab.name={node.name} lab.number={node.number}"]
    for serial in (*CONTENTS[1:4], *HOST_DISKS, *CONTENTS[4:], CONTENTS[0]):
        drive = f"file={node.folder}/{serial}.raw,format=raw,if=none,id={serial},cache=unsafe"
        node.devices += ["-drive", drive, "-device", f"virtio-blk-pci,drive={serial},serial={serial}"]
    node.power_on()
    node.wait_until_booted()
    node.wait_for_api()
    for each in ("thin", "tank"):
        storages.await_active(node, each)
    mounts = node.shell("realpath $(findmnt -no SOURCE /); findmnt -no TARGET /srv/own")
    assert mounts.split() == ["/dev/vda", "/srv/own"]
    assert interpreted(node, PASSED + THIN + ZVOLS) == []
    # VM 100 has a kernel name that now leads to another disk.
    assert hidden(node).isdisjoint(names(node, [f"/dev/disk/by-id/virtio-{each}" for each in HOST_DISKS]))
    # Nothing was assembled and then stopped.
    log = node.run("journalctl", "--boot", "--output=cat")
    assert not [each for each in ("md/raid1:", "bcache: register", "Stopped /dev/") if each in log]
    assert_host_is_unaffected(node)


def test_a_detached_disk_returns_to_the_host(node):
    node.api.put(CONFIG, delete=f"virtio{len(CONTENTS)}")
    wait_for("its partitions are back", lambda: exist(node, f"{PASSED[-1]}-part4"), 900)
    assert (PASSED[-1], "not hidden") in interpreted(node, PASSED[-1:])


def test_a_mapped_rbd_image_is_not_interpreted(node):
    node.set_clock()
    with running_ceph(f"{switch.NETWORKS['lan']}.1") as ceph:
        storages.add(node, "krbd", **rbd_settings(ceph, krbd=1))
        with storages.driver_of(node, "krbd") as rbd:
            name = rbd.new_disk(size=128 << 20)
            node.shell(copy("table", rbd("attach", name=name)["path"]))
            rbd("detach", name=name)
            assert interpreted(node, [rbd("attach", name=name)["path"]]) == []
            rbd("free", name=name)
