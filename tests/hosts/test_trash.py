"""On real thin and ZFS pools, the trash frees a deleted guest's volume names, and returns its data and snapshots."""

import itertools

import pytest

from tests.hosts import storages
from tests.hosts.storages import IMAGE, SMALL_VM, TEMPLATE, ask

NODE, IDS = "/nodes/alpha", itertools.count(100)


@pytest.fixture(scope="module")
def node(shared_lab):
    node = shared_lab.node()
    storages.add_guest_files(node)
    return node


@pytest.fixture(scope="module", params=["thin", "tank"])
def storage(node, request):
    {"thin": storages.add_thin_pool, "tank": storages.add_zfs}[request.param](node)
    return request.param


def volume(node, path, key):
    return node.api.get(f"{NODE}{path}/config")[key].partition(",")[0]


def delete(node, path, query=""):
    node.finish(node.api.delete(f"{NODE}{path}{query}"))


def restore(node, vmid):
    node.api.post(f"{NODE}/deleted-guests/{vmid}/restore")


def purge(node, vmid):
    node.finish(node.api.delete(f"{NODE}/deleted-guests/{vmid}"))


def native_names(node, storage):
    listing = "lvs --noheadings -o lv_name thin" if storage == "thin" else "zfs list -H -t all -o name -r tank"
    return sorted(node.shell(listing).split())


def note(node, vmid, new=""):
    node.task(f"/qemu/{vmid}/status/start")
    found = ask(node, vmid, new)
    node.task(f"/qemu/{vmid}/status/stop")
    return found


def inside(node, vmid, script):
    node.task(f"/lxc/{vmid}/status/start")
    output = node.run("pct", "exec", str(vmid), "--", "sh", "-c", script).strip()
    node.task(f"/lxc/{vmid}/status/stop")
    return output


def create_vm(node, storage, vmid):
    node.task("/qemu", vmid=vmid, virtio0=f"{storage}:0,import-from={IMAGE}", **SMALL_VM)


def test_a_vm_returns_with_its_snapshot_after_its_id_was_reused(node, storage):
    path, empty = f"/qemu/{(vmid := next(IDS))}", native_names(node, storage)
    create_vm(node, storage, vmid)
    note(node, vmid, "one")
    node.task(f"{path}/snapshot", snapname="before")
    note(node, vmid, "two")
    names = native_names(node, storage)
    delete(node, path)

    create_vm(node, storage, vmid)
    assert volume(node, path, "virtio0") == f"{storage}:vm-{vmid}-disk-0"
    assert note(node, vmid) not in ("one", "two")
    node.task(f"{path}/snapshot", snapname="before")
    delete(node, path, "?for-good=1")

    restore(node, vmid)
    assert native_names(node, storage) == names
    assert note(node, vmid) == "two"
    node.task(f"{path}/snapshot/before/rollback")
    assert note(node, vmid) == "one"
    delete(node, path)
    purge(node, vmid)
    assert native_names(node, storage) == empty


def test_a_linked_clone_keeps_its_base_when_the_template_is_rebuilt(node, storage):
    vmid, clone = next(IDS), next(IDS)
    path = f"/qemu/{vmid}"
    create_vm(node, storage, vmid)
    note(node, vmid, "old")
    node.task(f"{path}/template")
    node.task(f"{path}/clone", newid=clone)
    delete(node, f"/qemu/{clone}")
    delete(node, path)

    create_vm(node, storage, vmid)
    note(node, vmid, "new")
    node.task(f"{path}/template")
    assert volume(node, path, "virtio0") == f"{storage}:base-{vmid}-disk-0"
    restore(node, clone)
    assert note(node, clone) == "old"


def test_a_container_returns_with_its_snapshot_after_its_id_was_reused(node, storage):
    def create():
        node.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125")
        return volume(node, path, "rootfs")

    path = f"/lxc/{(vmid := next(IDS))}"
    name = create()
    inside(node, vmid, "echo one >/root/note")
    node.task(f"{path}/snapshot", snapname="before")
    inside(node, vmid, "echo two >/root/note")
    delete(node, path)

    assert create() == name
    assert inside(node, vmid, "ls /root") == ""
    delete(node, path, "?for-good=1")

    restore(node, vmid)
    assert (volume(node, path, "rootfs"), inside(node, vmid, "cat /root/note")) == (name, "two")
    node.task(f"{path}/snapshot/before/rollback")
    assert inside(node, vmid, "cat /root/note") == "one"


def test_a_containers_linked_clone_returns_after_its_template_was_deleted(node, storage):
    vmid, clone = next(IDS), next(IDS)
    node.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125")
    inside(node, vmid, "echo base >/root/note")
    node.run("pct", "template", str(vmid))
    node.task(f"/lxc/{vmid}/clone", newid=clone, full=0)
    assert inside(node, clone, "echo own >>/root/note; cat /root/note") == "base\nown"
    delete(node, f"/lxc/{clone}")
    delete(node, f"/lxc/{vmid}")

    restore(node, clone)
    assert inside(node, clone, "cat /root/note") == "base\nown"
    restore(node, vmid)
    node.shell(f"sed -i /^template:/d /etc/pve/lxc/{vmid}.conf")  # as users of Proxmox VE turn it back
    assert inside(node, vmid, "echo again >>/root/note; cat /root/note") == "base\nagain"
