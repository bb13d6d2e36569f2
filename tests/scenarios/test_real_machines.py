"""Machines on real libvirt and QEMU, in two hosts. What became of disk and memory is asked of the guest itself."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.control.command_requests import MonitorCommand
from demo.machines import IMAGE, Machine, lab_of, virt_install
from demo.visitor import Refused, Visit, eventually
from lab import libvirt
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]

IDS = itertools.count(100)
SOON_S = 60.0


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(2) as here:
        yield here


@pytest.fixture
def web(hosts: Visit) -> Iterator[Machine]:
    """Not made yet. Whatever runs is stopped afterwards."""
    yield Machine(hosts["alpha"], next(IDS))
    for name, node in hosts.nodes.items():
        for vmid in libvirt.machines(lab_of(hosts), name):
            Machine(node, vmid).do("status/stop")


def volumes(machine: Machine, storage: str = "local") -> list[str]:
    found = machine.node.get(f"/nodes/{machine.node.name}/storage/{storage}/content", vmid=machine.vmid)
    return [each["volid"] for each in found]


@pytest.mark.parametrize(
    ("disk", "more"),
    [
        ("scsi0", {"scsihw": "virtio-scsi-single"}),
        ("virtio0", {"machine": "q35", "ide2": "local:cloudinit", "sata2": "none,media=cdrom"}),
        ("sata0", {"net0": "e1000"}),
    ],
)
def test_a_running_machine_goes_back_to_a_snapshot_with_its_memory_or_without(web: Machine, disk: str, more) -> None:
    web.create(disk, **more).ask("one")
    web.do("snapshot", snapname="disks")
    web.ask("two")
    web.do("snapshot", snapname="memory", vmstate=1)
    assert web.ask("bad") == ("bad", 3)
    web.do("snapshot/memory/rollback")
    assert web.ask() == ("two", 2)
    web.done(web.node.delete(f"{web.path}/snapshot/memory"))
    web.do("snapshot/disks/rollback", start=1)
    assert web.ask() == ("one", 0) and not any("-state-" in each for each in volumes(web))


def test_start_options_reach_qemu_and_last_for_one_start(web: Machine) -> None:
    def hardware():
        commands = ("qom-get /machine type", "info hotpluggable-cpus")
        return "".join(ask(web.node, MonitorCommand(web.vmid, each)) for each in commands)

    web.create().ask("one")
    configured = hardware()
    web.do("status/stop")
    web.node.tool("qm", "start", web.vmid, "--machine", "pc-i440fx-6.2", "--force-cpu", "Nehalem")
    assert web.ask() == ("one", 0) and "pc-i440fx-6.2" in hardware() and "Nehalem" in hardware()
    web.do("status/stop")
    web.do("status/start")
    pid = web.node.get(f"{web.path}/status/current")["pid"]
    assert "qemu" in web.node.command("cat", f"/proc/{pid}/comm").stdout
    assert hardware() == configured


def test_a_disk_grows_and_moves_under_a_running_machine(web: Machine) -> None:
    web.create("virtio0").ask("one")
    web.done(web.node.put(f"{web.path}/resize", disk="virtio0", size="+4M"))
    web.do("move_disk", disk="virtio0", storage="shared", format="raw", delete=1)
    assert web.ask() == ("one", 1)
    web.ask("two")
    web.do("status/stop")
    web.do("status/start")
    assert web.ask() == ("two", 0)
    assert web.config()["virtio0"] == f"{volumes(web, 'shared')[0]},size=8M" and volumes(web) == []


def test_a_running_machine_is_cloned_as_it_is_or_was_and_to_another_node(web: Machine, hosts: Visit) -> None:
    web.create(scsi1="local:0.01,format=qcow2").ask("then")
    web.do("snapshot", snapname="then")
    web.ask("now")
    near, far, former = (Machine(hosts[name], next(IDS)) for name in ("alpha", "beta", "alpha"))
    wishes = {near.vmid: {}, far.vmid: {"target": "beta", "storage": "shared"}, former.vmid: {"snapname": "then"}}
    for upid in [web.node.post(f"{web.path}/clone", newid=vmid, **more) for vmid, more in wishes.items()]:
        web.done(upid)
    eventually("beta has its clone", far.state, SOON_S)
    for clone in (near, far, former):
        clone.do("status/start")
    assert [each.ask() for each in (web, near, far, former)] == [("now", 2), ("now", 0), ("now", 0), ("then", 0)]


def test_a_machine_with_snapshots_moves_once_it_is_stopped_and_goes_back_to_them(web: Machine, hosts: Visit) -> None:
    web.create().ask("then")
    web.do("snapshot", snapname="before", vmstate=1)
    web.ask("now")
    with pytest.raises(Refused, match="Migrate it offline"):
        web.migrate(hosts["beta"])
    web.do("status/stop")
    moved = web.migrate(hosts["beta"])
    moved.do("status/start")
    assert moved.ask() == ("now", 0)
    moved.do("snapshot/before/rollback")
    assert moved.ask() == ("then", 1)


@pytest.mark.exhaustive
def test_a_running_machine_with_a_raw_disk_is_cloned_as_well(web: Machine) -> None:
    web.create(scsi1="local:0.01,format=raw").ask("now")
    clone = Machine(web.node, next(IDS))
    web.do("clone", newid=clone.vmid)
    clone.do("status/start")
    assert (web.ask("later"), clone.ask()) == (("later", 2), ("now", 0))


def test_clones_of_a_template_write_to_disks_of_their_own(web: Machine) -> None:
    web.create().ask("base")
    web.do("status/stop")
    web.do("template")
    one, other = (Machine(web.node, next(IDS)) for _ in range(2))
    for clone in (one, other):
        web.do("clone", newid=clone.vmid)
        clone.do("status/start")
    assert (one.ask("own"), other.ask()) == (("own", 1), ("base", 0))


def test_a_machine_that_hibernates_takes_no_memory_and_goes_on_where_it_was(web: Machine, hosts: Visit) -> None:
    web.create().ask("one")
    for call in ("status/start", "status/resume"):
        web.do("status/suspend", todisk=1)
        assert web.config()["lock"] == "suspended" and libvirt.machines(lab_of(hosts), "alpha") == {}
        web.do(call)
        assert web.ask() == ("one", 1)
    assert not {"lock", "vmstate"} & web.config().keys() and len(volumes(web)) == 1


def test_a_disk_is_plugged_in_and_out_and_a_card_that_the_guest_keeps_waits(web: Machine) -> None:
    web.create().ask()
    web.node.put(f"{web.path}/config", scsi1="local:0.01", net1="virtio")
    assert {"scsi1", "net1"} <= web.config().keys()
    web.node.put(f"{web.path}/config", delete="scsi1,net1")  # this guest has no driver that would let go of a card
    assert {"scsi1", "unused0", "net1"} & web.config().keys() == {"unused0", "net1"}


def test_an_image_of_another_node_is_copied_to_where_it_is_wanted(web: Machine, hosts: Visit) -> None:
    assert Machine(hosts["beta"], web.vmid).create().ask() == ("", 0)
    assert web.ask("far") == ("far", 1)  # through alpha


def test_a_full_storage_pauses_the_machine_which_goes_on_once_there_is_room(web: Machine, hosts: Visit) -> None:
    alpha, small = web.node, "/run/small"
    alpha.command("mount", "--mkdir", "-t", "tmpfs", "-o", "size=8M,mode=755", "none", small).check_returncode()
    alpha.post("/storage", storage="small", type="dir", path=small, content="images", nodes="alpha")
    eventually("it is there", lambda: alpha.get("/nodes/alpha/storage/small/status")["active"], SOON_S)
    web.create(scsi0=f"small:0,import-from={IMAGE},format=qcow2,cache=writethrough").ask()
    web.do("snapshot", snapname="before")  # the next write needs new room
    alpha.command("dd", "if=/dev/zero", f"of={small}/filling", "bs=4k")
    with ThreadPoolExecutor() as beside:
        written = beside.submit(web.ask, "kept")
        eventually("it stands still", lambda: web.state() == "io-error", SOON_S)
        alpha.command("rm", f"{small}/filling")
        assert written.result() == ("kept", 1)


def adopted(hosts: Visit, web: Machine, name: str) -> str:
    """→ its UUID."""
    virt_install(hosts, name)
    (found,) = [row for row in web.node.get("/nodes/alpha/foreign-guests") if row["name"] == name]
    assert (found["status"], found["obstacles"]) == ("running", [])
    assert web.node.post("/nodes/alpha/foreign-guests", uuid=found["uuid"], vmid=web.vmid) == web.vmid
    return found["uuid"]


def test_a_machine_of_virt_install_is_adopted_while_it_runs_moved_and_given_back(web: Machine, hosts: Visit) -> None:
    uuid, beta = adopted(hosts, web, "old_web"), hosts["beta"]
    assert web.ask("mine") == ("mine", 1) and web.config()["name"] == "old-web"
    address = web.config()["net0"].removeprefix("virtio=").lower()
    with pytest.raises(Refused, match="Convert it to a native VM"):
        web.do("snapshot", snapname="before")
    moved = web.migrate(beta)
    assert moved.ask("there") == ("there", 2)
    moved.do("status/stop")
    moved.do("status/start")
    assert moved.ask() == ("there", 0)
    moved.do("give-back")
    assert beta.command("virsh", "list", "--autostart", "--persistent", "--uuid").stdout.split() == [uuid]
    defined = beta.command("virsh", "dumpxml", "--inactive", "old_web").stdout
    assert address in defined and f"/var/lib/vz/images/{web.vmid}/" in defined
    assert web.node.get("/nodes/alpha/foreign-guests") == []
    assert web.vmid not in [row["vmid"] for row in beta.get("/nodes/beta/qemu")]


@pytest.mark.exhaustive
def test_an_adopted_machine_that_is_converted_is_one_like_any_other(web: Machine, hosts: Visit) -> None:
    adopted(hosts, web, "old_mail")
    web.ask("mine")
    web.do("status/stop")
    web.do("convert")
    web.do("status/start")
    web.do("snapshot", snapname="before")
    assert web.ask() == ("mine", 0) and web.config()["virtio0"].startswith("local:")
