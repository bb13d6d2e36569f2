"""Passthrough, NICs, disks, watchdogs and the installer's plan on hwinfo's recordings of real machines.

The tests rebuild sysfs from the recorded paths. They judge by what hwinfo has concluded: the controller of each disk
and NIC, and its class and transport.
"""

import json
import re
from dataclasses import replace

import pytest

from cluster.devices import selection, sysfs
from cluster.errors import Conflict, InvalidInput
from cluster.host_disks import facts, inventory, smart
from cluster.netconfig import nic_names
from cluster.node.availability.watchdog_devices import choose
from installer import disk_inventory
from installer.layout import DISK_MIN_MIB
from installer.model import Disk, Nic
from tests.installer import examples
from tests.netconfig.states import link, state
from tests.node.checks.facts import write
from tests.node.checks.watchdogs import SOFTDOG, add_watchdog
from tests.peers import peer_data

MACHINES, DRIVES = (json.loads(peer_data(f"hardware/{each}.json").read_text()) for each in ("machines", "drives"))
PCI_ALIAS = re.compile(r"pci:v0000(\w{4})d0000(\w{4})sv0000(\w{4})sd0000(\w{4})bc(\w\w)sc(\w\w)i(\w\w)")
WIRELESS = re.compile(r"wl.*")
MAGIC_CLOSE, ALARM_ONLY = 0x100, 0x400


def each_machine(having=lambda machine: True):
    return pytest.mark.parametrize("machine", [*filter(having, MACHINES)], ids=lambda machine: machine["name"])


def symlink(path, target):
    for folder in (path.parent, target):
        folder.mkdir(parents=True, exist_ok=True)
    path.symlink_to(target)


def add_disks(sys, machine):
    for disk in machine["disks"]:
        folder = sys / f"{disk['device'] or '/devices/virtual'}/block/{disk['name']}"[1:]
        symlink(sys / "block" / disk["name"], folder)
        write(folder, "size", str(disk["sectors"] * disk["sector_bytes"] // inventory.SECTOR))
        if disk["device"]:
            symlink(folder / "device", folder.parents[1])


def real_disks(machine):
    """Not RAM disks, volumes, floppy drives, empty card readers or the boot areas of an eMMC."""
    found = (each for each in machine["disks"] if each["device"] and each["sectors"])
    return [each for each in found if not re.fullmatch(r"fd\d|mmcblk\dboot\d", each["name"])]


def wired(machine):
    return [each for each in machine["nics"] if each["class"] == "Ethernet" and not WIRELESS.fullmatch(each["name"])]


def mac(machine, nic):
    return f"02:00:00:00:00:{machine['nics'].index(nic):02x}"


@each_machine(lambda machine: any(each["group"] is not None for each in machine["pci"]))
def test_a_device_is_refused_exactly_if_its_iommu_group_has_a_nic_or_disk_in_use(machine, tmp_path, monkeypatch):
    sys, groups = tmp_path / "sys", {}
    for each in machine["pci"]:
        folder, words = sys / each["path"][1:], PCI_ALIAS.fullmatch(each["alias"]).groups()
        symlink(sys / "bus/pci/devices" / folder.name, folder)
        for name, value in zip(("vendor", "device", "class"), (*words[:2], "".join(words[4:])), strict=True):
            write(folder, name, f"0x{value.lower()}")
        if each["group"] is not None:
            symlink(folder / "iommu_group", sys / f"kernel/iommu_groups/{each['group']}")
            groups[folder.name] = each["group"]
    add_disks(sys, machine)
    nic = next(each for each in machine["nics"] if each["controller"])
    disks = [each for each in real_disks(machine) if each["controller"]][:1]
    symlink(sys / "class/net/uplink/device", sys / nic["device"][1:])
    write(sys, "class/net/uplink/upper_vmbr0")
    monkeypatch.setattr(sysfs, "_routed", set)
    devices, refused = sysfs.Sysfs(sys).pci({f"/dev/{each['name']}": 100 for each in disks}), set()
    candidates = [each for each in devices if each.address in groups and not each.is_bridge]
    for device in candidates:
        try:
            selection.check_passable(devices, selection.functions_at(devices, device.address), {})
        except Conflict:
            refused.add(device.address)
    used = {groups[each["controller"]] for each in (nic, *disks)}
    assert refused == {each.address for each in candidates if groups[each.address] in used}


@each_machine()
def test_every_wired_nic_on_the_pci_bus_keeps_its_name(machine):
    links = [
        link(
            each["name"],
            address=mac(machine, each),
            parentbus="usb" if "/usb" in each["device"] else "pci",
            link_type="ether" if each["class"] in ("Ethernet", "WLAN") else "none",
        )
        for each in machine["nics"]
    ]
    found = state(*links)
    wireless = frozenset(filter(WIRELESS.fullmatch, found.links))
    texts = nic_names.files(replace(found, wireless=wireless), {}).values()
    pins = {re.search(r"Address=(\S+)\s+\[Link]\s+Name=(\S+)", each.decode()) for each in texts}
    on_pci = [each for each in wired(machine) if "/usb" not in each["device"]]
    assert {each.groups() for each in pins if each} == {(mac(machine, each), each["name"]) for each in on_pci}


@each_machine()
def test_the_node_lists_the_real_disks_and_knows_the_remote_ones(machine, tmp_path, monkeypatch):
    add_disks(tmp_path, machine)
    (tmp_path / "block").mkdir(exist_ok=True)
    monkeypatch.setattr(facts, "BLOCK", tmp_path / "block")
    disks = facts._disks()
    sizes = {row["devpath"]: row["size"] for row in inventory.rows(inventory.Facts(disks), {})}
    assert sizes == {f"/dev/{each['name']}": each["sectors"] * each["sector_bytes"] for each in real_disks(machine)}
    assert {each.name for each in disks if each.is_remote} == {
        each["name"] for each in real_disks(machine) if each["transport"]
    }


@each_machine(lambda machine: wired(machine) and real_disks(machine))
def test_the_installer_takes_any_local_disk_and_never_guesses_a_nic(machine, tmp_path):
    """A recording without link states counts as fully cabled."""
    add_disks(tmp_path, machine)
    disks = [
        Disk(
            each["name"],
            each["sectors"] * each["sector_bytes"] >> 20,
            remote=disk_inventory.is_remote(tmp_path / "block" / each["name"]),
        )
        for each in real_disks(machine)
    ]
    nics = [
        Nic(each["name"], mac(machine, each), each["link"] is not False, {"ID_NET_NAME": each["name"], "ID_BUS": bus})
        for each in wired(machine)
        for bus in ["usb" if "/usb" in each["device"] else "pci"]
    ]

    def plan(disk, network=""):
        text = examples.ANSWER.replace('"sda"', f'"{disk}"').replace("[network]", f"[network]\n{network}")
        try:
            return examples.plan(text, *disks, nics=nics)
        except InvalidInput:
            return None

    usable = [each.name for each in disks if plan(each.name, f'filter.ID_NET_NAME = "{nics[0].name}"')]
    large = (each for each in real_disks(machine) if each["sectors"] * each["sector_bytes"] >> 20 >= DISK_MIN_MIB)
    assert usable == [each["name"] for each in large if not each["transport"]]
    built_in = [each for each in nics if each.udev["ID_BUS"] == "pci"]
    connected = [each.name for each in built_in if each.carrier]
    if usable and connected:
        unattended = plan(usable[0])
        assert (unattended and unattended.host.port) == (connected[0] if len(connected) == 1 else None)


@pytest.mark.root
@each_machine(lambda machine: machine["watchdogs"])
def test_ha_arms_a_driver_that_resets_in_whatever_order_they_load(machine, tmp_path):
    """The drivers are those that Debian's kernel has for the machine's PCI devices."""
    for step in (1, -1):
        (root := tmp_path / str(step)).mkdir()
        drivers = machine["watchdogs"][::step]
        for each in drivers:
            add_watchdog(root, {"identity": each["identity"], "options": hex(each["options"])})
        add_watchdog(root, SOFTDOG)
        resetting = [
            at for at, each in enumerate(drivers) if each["options"] & (MAGIC_CLOSE | ALARM_ONLY) == MAGIC_CLOSE
        ]
        choice = choose("/dev/watchdog", root)
        assert choice.device == (f"/dev/watchdog{resetting[0] or ''}" if resetting else "")
        assert choice.softdog == f"/dev/watchdog{len(drivers)}"


def test_smart_reports_keep_every_attribute_and_the_wear_that_the_drive_states():
    wrong = []
    for drive in DRIVES:
        text, report = drive["report"], smart.read(drive["report"])
        table = re.search(r"(?s)ID# ATTRIBUTE_NAME[^\n]*\n(.*?)\n {20}", text)
        if table and len(table[1].splitlines()) != len(report.get("attributes", ())):
            wrong.append((drive["name"], "attributes"))
        stated = [line.split()[3] for line in text.splitlines() if line.endswith("Used Endurance Indicator")]
        if stated and stated[0] not in ("-", "255") and smart.remaining_life(report) != max(100 - int(stated[0]), 0):
            wrong.append((drive["name"], "wear"))
    assert wrong == []
