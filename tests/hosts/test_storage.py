"""Every storage type on one host with real kernel drivers: the driver contract, and guests on each type."""

import io
import itertools
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from demo.visitor import ROOT, Refused
from lab.debian_hosts import switch
from tests.ceph import running_ceph
from tests.hosts import storages
from tests.hosts.lab import EXPORT, in_parallel
from tests.hosts.node import wait_for
from tests.hosts.storages import IMAGE, SMALL_VM, TEMPLATE, ask
from tests.storage.contract import DiskContract, FileContract

IDS, MIB = itertools.count(100), 1 << 20
POOLS = ("tank", "thin", "ceph", "krbd")
WITH_DISKS = ("data", "nfs", "smb", *POOLS)


@pytest.fixture(scope="module")
def node(shared_lab):
    node, nas = in_parallel(lambda start: start(), [shared_lab.node, shared_lab.nas])
    node.set_clock()
    with running_ceph(f"{switch.NETWORKS['lan']}.1") as ceph:
        storages.add_guest_files(node)
        storages.add_zfs(node)
        storages.add_thin_pool(node)
        storages.add_directory(node)
        storages.add_shares(node, nas)
        storages.add_ceph(node, ceph)
        yield node


@pytest.fixture
def nas(shared_lab, node):
    return shared_lab.hosts["nas"]


class TestDisks(DiskContract):
    @pytest.fixture(scope="class", params=["nfs", "smb", "tank", "thin", "krbd"])
    @staticmethod
    def driver(node, request):
        with storages.driver_of(node, request.param) as driver:
            yield driver


class TestFiles(FileContract):
    @pytest.fixture(scope="class", params=["nfs", "smb", "cephfs"])
    @staticmethod
    def driver(node, request):
        with storages.driver_of(node, request.param) as driver:
            yield driver


def volume_of(node, path, key):
    return node.api.get(f"/nodes/alpha{path}/config")[key].partition(",")[0]


def details(node, volume):
    storage, _, name = volume.partition(":")
    return node.api.get(f"/nodes/alpha/storage/{storage}/content/{name.replace('/', '%2F')}")


def newest_backup(node, storage, vmid):
    return node.api.get(f"/nodes/alpha/storage/{storage}/content", content="backup", vmid=vmid)[-1]["volid"]


def test_a_disk_stays_identical_and_sparse_through_moves_backups_and_restores(node):
    def check(guest):
        found = details(node, volume := volume_of(node, f"/qemu/{guest}", "virtio0"))
        node.run("qemu-img", "compare", "-f", "raw", "-F", found["format"], original, found["path"])
        assert found["size"] == 64 * MIB, found
        # The SMB client reports a file that it has just written as fully allocated, until its cache expires.
        wait_for(f"{volume} is sparse", lambda: details(node, volume)["used"] <= 12 * MIB, 300)

    vmid, original = next(IDS), "/var/lib/vz/import/known.raw"
    node.shell(f"for at in 0 63; do dd if=/dev/urandom of={original} bs=1M seek=$at count=1 iflag=fullblock; done")
    node.task("/qemu", vmid=vmid, virtio0="local:0,import-from=local:import/known.raw", **SMALL_VM)
    for storage, backups in zip(WITH_DISKS, itertools.cycle(("cephfs", "nfs", "smb")), strict=False):
        node.task(f"/qemu/{vmid}/move_disk", disk="virtio0", storage=storage, delete=1)
        check(vmid)
        node.task("/vzdump", vmid=vmid, storage=backups)
        node.task("/qemu", vmid=(copy := next(IDS)), archive=newest_backup(node, backups, vmid), storage=storage)
        check(copy)


@pytest.mark.parametrize("storage", WITH_DISKS[1:])
def test_a_running_vm_is_snapshotted_resized_backed_up_and_moved(node, storage):
    path = f"/qemu/{(vmid := next(IDS))}"
    format = "raw" if storage in POOLS else "qcow2"
    node.task("/qemu", vmid=vmid, virtio0=f"{storage}:0,import-from={IMAGE},format={format}", start=1, **SMALL_VM)
    ask(node, vmid, "one")
    node.task(f"{path}/snapshot", snapname="before")
    ask(node, vmid, "two")
    node.finish(node.api.put(f"/nodes/alpha{path}/resize", disk="virtio0", size="+4M"))
    node.task("/vzdump", vmid=vmid, storage="local")
    node.task(f"{path}/snapshot/before/rollback", start=1)
    assert ask(node, vmid) == "one"
    node.finish(node.api.delete(f"/nodes/alpha{path}/snapshot/before"))
    for target in ("local", storage):
        node.task(f"{path}/move_disk", disk="virtio0", storage=target, delete=1)
        assert ask(node, vmid, target) == target
    node.task(f"{path}/status/stop")
    node.task("/qemu", vmid=vmid, archive=newest_backup(node, "local", vmid), storage=storage, force=1, start=1)
    assert ask(node, vmid) == "two"
    node.task(f"{path}/status/stop")
    # AppArmor denies these probes without harm: QEMU's of a device's queue, and libvirt's helper's of an RBD device.
    harmless = ("/queue/", 'profile="virt-aa-helper" name="/dev/rbd')
    assert [each for each in node.apparmor_denials() if not any(probe in each for probe in harmless)] == []


@pytest.mark.parametrize("storage", ["tank", "thin", "ceph"])
def test_a_container_is_snapshotted_cloned_resized_backed_up_and_moved(node, storage):
    def inside(guest, script):
        return node.run("pct", "exec", str(guest), "--", "sh", "-c", script).strip()

    def note_of(guest):
        node.task(f"/lxc/{guest}/status/start")
        note = inside(guest, "cat /root/note")
        node.task(f"/lxc/{guest}/status/stop")
        return note

    vmid, clone, restored = (next(IDS) for _ in range(3))
    path = f"/lxc/{vmid}"
    node.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125", start=1)
    inside(vmid, "echo one >/root/note")
    node.task(f"{path}/snapshot", snapname="before")
    inside(vmid, "echo two >/root/note")
    node.finish(node.api.put(f"/nodes/alpha{path}/resize", disk="rootfs", size="256M"))
    assert int(inside(vmid, "df -m / | tail -n1").split()[-5]) > 200
    node.task("/vzdump", vmid=vmid, storage="local")
    node.task(f"{path}/clone", newid=clone, snapname="before")
    node.task(f"{path}/status/stop")
    node.task(f"{path}/snapshot/before/rollback")
    node.task("/lxc", vmid=restored, ostemplate=newest_backup(node, "local", vmid), restore=1, storage=storage)
    node.task(f"/lxc/{clone}/move_volume", volume="rootfs", storage="thin" if storage == "tank" else "tank", delete=1)
    assert [note_of(each) for each in (vmid, clone, restored)] == ["one", "one", "two"]
    node.finish(node.api.delete(f"/nodes/alpha{path}?for-good=1"))
    assert node.api.get(f"/nodes/alpha/storage/{storage}/content", vmid=vmid) == []


@pytest.mark.parametrize("storage", ["tank", "thin"])
def test_a_vm_keeps_its_memory_in_a_snapshot_and_becomes_a_template(node, storage):
    vmid, full, linked = (next(IDS) for _ in range(3))
    path = f"/qemu/{vmid}"
    node.task("/qemu", vmid=vmid, virtio0=f"{storage}:0,import-from={IMAGE}", start=1, **SMALL_VM)
    ask(node, vmid, "one")
    node.task(f"{path}/snapshot", snapname="memory", vmstate=1)
    ask(node, vmid, "two")
    node.task(f"{path}/clone", newid=full)
    node.task(f"{path}/snapshot/memory/rollback")
    assert ask(node, vmid) == "one"
    node.task(f"{path}/status/stop")
    node.task(f"/qemu/{full}/template")
    node.task(f"/qemu/{full}/clone", newid=linked)
    node.task(f"/qemu/{linked}/status/start")
    assert (ask(node, linked), ask(node, linked, "own")) == ("two", "own")
    node.task(f"/qemu/{linked}/status/stop")


@pytest.mark.parametrize("storage", ["tank", "thin", "ceph"])
def test_a_container_template_has_linked_clones(node, storage):
    vmid, clone = next(IDS), next(IDS)
    node.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125")
    node.api.post(f"/nodes/alpha/lxc/{vmid}/template")
    node.task(f"/lxc/{vmid}/clone", newid=clone, full=0)
    node.task(f"/lxc/{clone}/status/start")
    assert node.run("pct", "exec", str(clone), "--", "sh", "-c", "echo own >/root/note; cat /root/note") == "own\n"
    node.task(f"/lxc/{clone}/status/stop")
    for each in (clone, vmid):
        node.finish(node.api.delete(f"/nodes/alpha/lxc/{each}?for-good=1"))
        assert node.api.get(f"/nodes/alpha/storage/{storage}/content", vmid=each) == []


def test_a_full_thin_pool_pauses_its_vm_which_resumes_when_there_is_space(node):
    node.task("/disks/lvmthin", name="small", device=node.add_disk("tiny", 96 * MIB), add_storage=1)
    storages.await_active(node, "small")
    path = f"/qemu/{(vmid := next(IDS))}"
    node.task("/qemu", vmid=vmid, virtio0=f"small:0,import-from={IMAGE}", start=1, **SMALL_VM)
    ask(node, vmid)
    node.task(f"{path}/snapshot", snapname="before")  # the next write needs a new chunk
    node.shell("lvchange --errorwhenfull y small/small; lvcreate -V 128m -n filler --thinpool small/small")
    node.run("dd", "if=/dev/zero", "of=/dev/small/filler", "bs=1M", "oflag=direct", check=False)
    with ThreadPoolExecutor() as beside:
        written = beside.submit(storages.write_note, node, vmid, "kept")
        wait_for(
            "it is paused", lambda: node.api.get(f"/nodes/alpha{path}/status/current")["qmpstatus"] == "io-error", 300
        )
        wait_for("it is full", lambda: storages.status(node, "small").get("health") == "out of data space", 300)
        node.run("lvremove", "--force", "small/filler")
        written.result()
    assert ask(node, vmid) == "kept"
    node.task(f"{path}/status/stop")


def test_a_disk_in_use_is_refused_and_one_with_data_must_be_wiped_first(node):
    spare = node.add_disk("spare")
    node.shell(f"mkfs.ext4 -q {spare}; udevadm settle")
    disks = {each["serial"]: each for each in node.api.get("/nodes/alpha/disks/list")}
    assert [disks[each]["used"] for each in ("tank0", "thin", "data", "spare")] == ["ZFS", "LVM", "ext4", "ext4"]
    for each in disks.values():
        if each["serial"] != "spare":
            with pytest.raises(Refused, match=r"mounted|belongs to"):
                node.api.put("/nodes/alpha/disks/wipedisk", disk=each["devpath"])
    with pytest.raises(Refused) as refusal:
        node.api.post("/nodes/alpha/disks/lvmthin", name="spare", device=spare)
    assert "Wipe it first" in refusal.value.fields["device"]
    node.finish(node.api.put("/nodes/alpha/disks/wipedisk", disk=spare))
    assert [each["serial"] for each in node.api.get("/nodes/alpha/disks/list", type="unused")] == ["spare"]


def test_pools_are_listed_and_a_degraded_one_names_its_disk(node):
    def get(path):
        return node.api.get(f"/nodes/alpha/disks/{path}")

    def mirror():
        return get("zfs/tank")["children"][0]["children"][0]["children"]

    assert [(each["path"], each["type"]) for each in get("directory")] == [("/mnt/pve/data", "ext4")]
    group = next(each for each in get("lvm")["children"] if each["name"] == "thin")
    pool = next(each for each in get("lvmthin") if each["vg"] == "thin")
    assert 3 << 30 < pool["lv_size"] < group["size"] == group["children"][0]["size"]
    node.run("zpool", "offline", "tank", disk := mirror()[0]["name"])
    assert [each["state"] for each in mirror()] == ["OFFLINE", "ONLINE"] and get("zfs")[0]["health"] == "DEGRADED"
    wait_for("the storage is degraded", lambda: storages.status(node, "tank").get("health") == "DEGRADED", 300)
    node.run("zpool", "online", "tank", disk)


def test_scans_find_exports_shares_and_pools(node, nas):
    def scan(kind, column, **parameters):
        return [each[column] for each in node.api.get(f"/nodes/alpha/scan/{kind}", **parameters)]

    login = {"server": nas.address, "username": storages.SMB_USER, "password": storages.SMB_PASSWORD}
    assert scan("nfs", "path", server=nas.address) == [EXPORT]
    # Samba starts its RPC helpers on demand, which takes the emulated NAS longer than a scan may last.
    nas.run("smbclient", "--no-pass", "--list=127.0.0.1")
    assert scan("cifs", "share", **login) == ["vm disks"]
    assert (scan("zfs", "pool"), scan("lvmthin", "lv", vg="thin")) == (["tank"], ["thin"])
    assert "thin" in scan("lvm", "vg")
    assert node.api.post("/nodes/alpha/scan/test", type="cifs", share="vm disks", **login)["avail"] > 0
    with pytest.raises(Refused, match="cannot be mounted"):
        node.api.post("/nodes/alpha/scan/test", type="nfs", server=nas.address, export="/missing")


def test_a_silent_nfs_server_is_named_and_its_share_comes_back(node, nas, tell):
    def answer(path):
        started_s = time.monotonic()
        try:
            return str(node.api.get(f"/nodes/alpha/storage{path}")), time.monotonic() - started_s
        except Refused as refused:
            return refused.message, time.monotonic() - started_s

    nas.cut_off()
    try:
        wait_for("it is inactive", lambda: not storages.status(node, "nfs")["active"])
        answers = [answer(path) for path in ("", "/nfs/content")]
    finally:
        nas.reconnect()
    assert all("nfs" in text and "not responding" in text for text, _ in answers), answers
    tell(f"slowest API call with a silent NFS server: {max(took_s for _, took_s in answers):.2f} s")
    for name in ("nfs", "smb"):
        storages.await_active(node, name)


def test_a_stale_nfs_mount_is_replaced(node, nas):
    nas.shell("mkdir /srv/stale; echo '/srv/stale *(rw,no_root_squash,no_subtree_check)' >>/etc/exports; exportfs -r")
    storages.add(node, "stale", type="nfs", server=nas.address, export="/srv/stale", content="snippets")
    nas.shell("""
        exportfs -u '*:/srv/stale'; mv /srv/stale /srv/gone; mkdir -p /srv/stale/snippets; rm -r /srv/gone
        echo new >/srv/stale/snippets/new; exportfs -r
    """)
    wait_for("the new export is listed", lambda: node.api.get("/nodes/alpha/storage/stale/content"), 300)
    node.api.delete("/storage/stale")
    wait_for("it is unmounted", lambda: "/mnt/pve/stale" not in node.run("cat", "/proc/mounts"), 300)


def test_shares_with_spaces_in_their_names_and_a_large_block_size_hold_disks(node, nas):
    export, subdir, vmid = "/srv/VM Storage", "/VM backups", next(IDS)
    nas.write("/etc/samba/smb.conf", f"{storages.SMB_CONF}[C# builds]\npath = /srv/builds\nread only = no\n")
    nas.shell(f"""
        install -d -o {storages.SMB_USER} '{export}' /srv/builds '/srv/builds{subdir}'
        exportfs -o rw,no_root_squash,no_subtree_check '*:{export}'; smbcontrol smbd reload-config
    """)
    share = {"server": nas.address, "content": "images"}
    login = {"username": storages.SMB_USER, "password": storages.SMB_PASSWORD}
    storages.add(node, "spaced", type="nfs", export=export, **share)
    storages.add(node, "builds", type="cifs", share="C# builds", subdir=subdir, **share, **login)
    node.run("zfs", "create", "tank/large")
    storages.add(node, "large", type="zfspool", pool="tank/large", blocksize="1M")
    names, original = ("spaced", "builds", "large"), "/var/lib/vz/import/random.raw"
    node.shell(f"head -c {MIB} /dev/urandom >{original}")
    source = "0,import-from=local:import/random.raw,format=raw"
    node.task("/qemu", vmid=vmid, **{f"virtio{at}": f"{name}:{source}" for at, name in enumerate(names)}, **SMALL_VM)

    on_nfs, on_smb, on_zfs = (volume_of(node, f"/qemu/{vmid}", f"virtio{at}").partition(":")[2] for at in range(3))
    digests = nas.run("md5sum", f"{export}/images/{on_nfs}", f"/srv/builds{subdir}/images/{on_smb}")
    digests += node.run("md5sum", original, f"/dev/zvol/tank/large/{on_zfs}")
    assert len({line.split()[0] for line in digests.splitlines()}) == 1, digests
    assert int(node.run("zfs", "get", "-Hpo", "value", "volblocksize", f"tank/large/{on_zfs}")) == MIB
    node.finish(node.api.delete(f"/nodes/alpha/qemu/{vmid}?for-good=1"))
    for name in names:
        node.api.delete(f"/storage/{name}")


@pytest.mark.parametrize("kind", ["zfs", "lvm", "nfs", "smb"])
def test_referenced_volumes_survive_random_operations(node, kind):
    if kind == "zfs":
        node.run("zfs", "create", "-o", "snapdev=visible", place := "tank/random")
    elif kind == "lvm":
        node.task("/disks/lvmthin", name="seeded", device=node.add_disk("seeded"))
        place = "seeded/seeded"
    else:
        node.run("mkdir", place := f"/mnt/pve/{kind}/random")
        kind = "share"
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        for name in ("tests/__init__.py", "tests/waiting.py", "tests/node/__init__.py", "tests/node/guests", "lab"):
            archive.add(ROOT / name, name)
    node.run("tar", "x", "-C", "/root", stdin=packed.getvalue())
    steps = 150 if kind == "share" else 250  # enough for the seed to reach a move and a rollback
    succeeded = node.shell(
        f"/usr/lib/quire/bin/python -m tests.node.guests.volume_sequences 1 1 {kind} {place} {steps}"
    )
    assert "rollback" in succeeded and "move" in succeeded


def test_every_storage_is_back_after_a_reboot(node):
    node.reboot()
    assert node.wait_until_booted() == "running", node.failed_units()
    for name in (*WITH_DISKS, "cephfs"):
        storages.await_active(node, name)
    node.disconnect()  # the SSH connection is new since the reboot, and would count as a leak
