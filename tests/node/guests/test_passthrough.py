"""Host resources, on a made-up sysfs. tests/hosts/test_passthrough.py has a real kernel."""

import socket
from dataclasses import replace
from types import SimpleNamespace

import pytest

from cluster.devices import mappings
from cluster.devices.sysfs import Sysfs
from cluster.errors import Conflict, InvalidInput
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.layout import Layout, layout_of
from cluster.guests.migration import Host, Migrant
from cluster.guests.migration_planner import plan
from cluster.membership import references
from cluster.membership.rename.changes import renamed
from cluster.node.availability import inventory
from cluster.node.devices.assignment import HostDevices
from cluster.node.devices.claims import Claims
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.process.base import Result
from cluster.replica.operations import Mkdir, Write
from cluster.store import syntax
from tests.node.guests.office import Office

ROOT = "root@pam"
MAPPED = b"nic\n\tmap id=8086:1520,node=alpha,path=0000:01:00.0\n\tmap id=8086:1520,node=alpha,path=0000:02:00.0\n"


def write(folder, **files):
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(f"{text}\n")


def plug(sys, port, number):
    write(sys / "bus/usb/devices" / port, devnum=number, idVendor="1a86", idProduct="55d4")


@pytest.fixture
def sys(tmp_path):
    """Group 1 has two functions, group 2 one, and group 3 holds a port of the host's bridge."""
    root, pci = tmp_path / "sys", tmp_path / "sys/bus/pci/devices"
    write(root / "igb")
    for address in ("01:00.0", "01:00.1", "02:00.0", "03:00.0", "03:00.1"):
        write(device := pci / f"0000:{address}", vendor="0x8086", device="0x1520", **{"class": "0x020000"})
        (device / "iommu_group").symlink_to(root / address[1])
        (device / "driver").symlink_to(root / "igb")
    write(root / "class/net/eno1", upper_vmbr0="")
    (root / "class/net/eno1/device").symlink_to(pci / "0000:03:00.1")
    write(root / "kernel/mm/hugepages/hugepages-2048kB", nr_hugepages=6, free_hugepages=6)
    write(tmp_path / "proc", mounts="hugetlbfs /dev/hugepages hugetlbfs rw,relatime,pagesize=2M 0 0")
    return root


@pytest.fixture
async def office(tmp_path, sys, monkeypatch):
    monkeypatch.setattr("cluster.node.devices.assignment.SimulatedSysfs", lambda: Sysfs(sys))
    office = Office(tmp_path / "guests")
    await office.store.propose([Mkdir("mapping"), Write("mapping/pci.cfg", MAPPED)], ROOT)
    return office


async def start(office, guest_id, config=None):
    if config is not None:
        await office.files.create(guest_id, parse(config.encode()), ROOT)
    office.power.start(guest_id, ROOT)
    return await office.tasks.outcome()


async def stop(office, guest_id):
    office.power.stop(guest_id, ROOT)
    assert await office.tasks.outcome() == "OK"


def assigned(office, guest_id):
    return Claims(office.folder)[guest_id].assigned


async def test_a_mapping_hands_out_its_free_devices_with_their_whole_group(office, sys):
    assert [await start(office, each, "hostpci0: mapping=nic") for each in (100, 101)] == ["OK", "OK"]
    assert assigned(office, 101).pci == {"hostpci0": ["0000:02:00.0"]}
    assert (sys / "igb/unbind").read_text() == "0000:01:00.1"
    assert "VM 100 is using 0000:01:00.0" in await start(office, 102, "hostpci0: 01:00.1")
    with pytest.raises(Conflict, match="RAM cannot be saved"):
        office.power.hibernate(100, ROOT)
    await stop(office, 100)
    assert (sys / "bus/pci/drivers_probe").read_text() == "0000:01:00.1"
    assert await start(office, 102) == "OK"


async def test_the_hosts_network_and_a_replaced_card_are_refused(office, sys):
    assert "holds eno1" in await start(office, 100, "hostpci0: 03:00.0")
    with pytest.raises(InvalidInput, match="holds eno1"):
        await office.settings.change(Account(""), 100, Wanted({"hostpci1": "03:00"}))
    write(sys / "bus/pci/devices/0000:01:00.0", device="0x9999")
    (sys / "bus/pci/devices/0000:02:00.0/iommu_group").unlink()
    refusal = await start(office, 101, "hostpci0: mapping=nic")
    assert "is now 8086:9999" in refusal and "no active IOMMU" in refusal
    assert not (sys / "igb/unbind").exists() and not Claims(office.folder)


async def test_a_restarted_daemon_returns_huge_pages_and_mediated_devices(office, sys):
    uuid, pages = "00000001-0000-0000-0000-000000000100", sys / "kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"
    write(type_ := sys / "bus/pci/devices/0000:02:00.0/mdev_supported_types/small", available_instances=1)
    assert await start(office, 100, "hostpci1: mapping=nic,mdev=small\nhugepages: any\nmemory: 1024") == "OK"
    assert ((type_ / "create").read_text(), pages.read_text()) == (uuid, "512")
    write(device := sys / "bus/mdev/devices" / uuid, remove="")
    await office.hypervisor.stop(100)
    await HostDevices(office.files, office.hypervisor, office.folder).poll()
    assert ((device / "remove").read_text(), pages.read_text()) == ("1", "6")


async def test_identical_usb_devices_stay_with_their_vms_when_one_is_plugged_in_again(office, sys):
    plug(sys, "1-2", 4)
    assert [await start(office, each, "usb0: 1A86:55D4") for each in (100, 101)] == ["OK", "OK"]
    assert any("in use by the host or a VM" in line for line in office.tasks.lines)
    for number in (5, 6):
        plug(sys, "1-1", number)
        await office.power.devices.poll()
        assert [assigned(office, each).usb for each in (100, 101)] == [{"usb0": (1, 4)}, {"usb0": (1, number)}]
    assert await office.settings.change(Account(""), 100, Wanted({}, ("usb0",))) == []
    assert assigned(office, 100).usb == {}


async def test_migration_and_ha_choose_only_nodes_with_the_mapping(office):
    stopped, tree = Migrant(100, parse(b"hostpci0: mapping=nic"), {}), office.store.tree
    alpha, beta = (Host(name, mappings=mappings.available_on(tree.read, name)) for name in ("alpha", "beta"))
    assert plan(stopped, beta, alpha).refusal == ""
    assert "no entry for beta" in plan(stopped, alpha, beta).refusal
    assert "migrate it offline" in plan(replace(stopped, running=True), beta, alpha).refusal
    await office.files.create(100, stopped.config, ROOT)
    nodes = dict.fromkeys(("alpha", "beta", "gamma"), SimpleNamespace(is_witness=False, no_machines=""))
    facts = inventory.guest_facts(tree, "alpha", "vm:100")
    assert inventory._places(tree, "vm:100", "gamma", facts, nodes, [])[0] == ("alpha",)


def test_a_mapping_file_passes_the_editor_and_follows_its_nodes():
    path = "mapping/pci.cfg"
    assert syntax.check(path, MAPPED) == () and mappings.render(mappings.parse(MAPPED)) == MAPPED
    assert renamed(path, MAPPED, "alpha", "delta") == MAPPED.replace(b"alpha", b"delta")
    assert references.cleaned({path: MAPPED}, "alpha") == {path: b"nic\n"}


@pytest.mark.parametrize(
    ("meta", "layout"), [("ctime=1", Layout.LEGACY), ("creation-qemu=8.1,ctime=1", Layout.STANDARD)]
)
async def test_a_clone_has_the_layout_of_its_source(office, meta, layout):
    await office.files.create(100, parse(f"meta: {meta}".encode()), ROOT)
    await office.provisioning.clone(100, ROOT, 101)
    assert await office.tasks.outcome() == "OK"
    assert layout_of(office.files.settings(101)) is layout


@pytest.mark.parametrize(
    ("function", "other", "reason"),
    [("03:00.1", "", "eno1"), ("01:00.0", "hostpci0: 01:00.0", "VM 100 is using 0000:01:00.0")],
)
async def test_a_physical_function_is_refused_while_a_virtual_function_is_in_use(office, sys, function, other, reason):
    (sys / "bus/pci/devices/0000:02:00.0/virtfn0").symlink_to(f"../0000:{function}")
    assert await start(office, 100, other) == "OK"
    assert reason in await start(office, 101, "hostpci0: 02:00.0")


async def test_a_physical_function_is_passed_through_only_with_idle_virtual_functions(office, sys):
    function = sys / "bus/pci/devices/0000:01:00.0"
    (sys / "bus/pci/devices/0000:02:00.0/virtfn0").symlink_to(function)
    assert "virtual function" in await start(office, 100, "hostpci0: 01:00.0\nhostpci1: 02:00.0")
    write(function / "net")
    assert "network namespace" in await start(office, 101, "hostpci0: 02:00.0")
    write(function / "net/eno2v0")
    (function / "driver").unlink()
    (function / "driver").symlink_to(sys / "vfio-pci")
    assert "vfio-pci" in await start(office, 101)
    (function / "driver").unlink()
    assert await start(office, 101) == "OK"


@pytest.mark.parametrize(
    ("kind", "setting"),
    [
        (Kind.MACHINE, b"scsi1: /dev/sdzz1"),
        (Kind.CONTAINER, b"dev0: /dev/sdzz,mode=0660"),
        (Kind.CONTAINER, b"lxc.mount.entry: /dev/sdzz1 dev/data none bind,create=file"),
    ],
)
async def test_the_controller_of_a_guests_disk_is_refused(office, sys, kind, setting):
    write(sys / "block/sdzz/sdzz1", partition=1)
    (sys / "block/sdzz/device").symlink_to(sys / "bus/pci/devices/0000:02:00.0")
    await office.files.create(100, parse(setting, kind), ROOT)
    assert "is a disk of guest 100" in await start(office, 101, "hostpci0: 02:00.0")
    with pytest.raises(InvalidInput, match="is a disk of guest 100"):
        await office.settings.change(Account(""), 101, Wanted({"hostpci0": "02:00"}))


@pytest.mark.parametrize("address", ["01:00.0", "02:00.0"], ids=["parent", "physical function"])
async def test_a_device_is_refused_while_a_vm_has_a_mediated_device_on_it(office, sys, address):
    parent, uuid = sys / "bus/pci/devices/0000:01:00.0", "00000000-0000-0000-0000-000000000100"
    (sys / "bus/pci/devices/0000:02:00.0/virtfn0").symlink_to(parent)
    write(parent / "mdev_supported_types/small", available_instances=2)
    assert await start(office, 100, "hostpci0: 01:00.0,mdev=small") == "OK"
    write(sys / "bus/mdev/devices")
    (sys / "bus/mdev/devices" / uuid).symlink_to(parent / uuid)
    assert "VM 100 is using 0000:01:00.0" in await start(office, 101, f"hostpci0: {address}")
    assert await start(office, 102, "hostpci0: 01:00.0,mdev=small") == "OK"


def test_a_nic_whose_only_address_has_an_alias_label_is_in_use(sys, monkeypatch):
    write(sys / "class/net/eno2")
    (sys / "class/net/eno2/device").symlink_to(sys / "bus/pci/devices/0000:02:00.0")
    address = SimpleNamespace(family=socket.AF_INET, address="192.0.2.1")
    monkeypatch.setattr("psutil.net_if_addrs", lambda: {"eno2": [], "eno2:0": [address]})
    assert {each.address: each.host_use for each in Sysfs(sys).pci({})}["0000:02:00.0"] == "eno2"


@pytest.mark.parametrize(
    ("routes", "sessions", "use"),
    [
        ("10.0.0.2 proto bgp \\\tnexthop dev eno1 \\\tnexthop via inet6 fe80::2 dev eno2", "", "eno2"),
        ("default dev ppp0 scope link", "00000100 02:00:00:00:00:01     eno2", "eno2"),
        ("fe80::/64 dev eno2 proto kernel metric 256\nmulticast ff00::/8 dev eno2 table local proto kernel", "", ""),
    ],
)
def test_a_nic_without_an_address_is_in_use_if_it_carries_routes_or_pppoe(sys, monkeypatch, routes, sessions, use):
    write(sys / "class/net/eno2")
    (sys / "class/net/eno2/device").symlink_to(sys / "bus/pci/devices/0000:02:00.0")
    write(sys.parent / "proc/net", pppoe=f"Id       Address              Device\n{sessions}")
    monkeypatch.setattr("psutil.net_if_addrs", dict)
    monkeypatch.setattr("cluster.process.blocking.run", lambda *words, **options: Result(0, routes.encode(), ""))
    assert {each.address: each.host_use for each in Sysfs(sys).pci({})}["0000:02:00.0"] == use
