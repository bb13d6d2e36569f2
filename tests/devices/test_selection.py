"""Which devices sysfs lists, which of them a setting or mapping means, and which mappings are valid."""

from dataclasses import replace

from cluster.devices import mappings, selection
from cluster.devices.mappings import ResourceMapping
from cluster.devices.model import PciDevice, UsbDevice
from cluster.devices.sysfs import Sysfs
from cluster.errors import Conflict, InvalidInput, NotFound
from tests.guests.tables import outcome, rows

GPU = PciDevice("0000:0a:00.0", "10de:2231", "1028:147e", "030000", 0)
AUDIO, BRIDGE = replace(GPU, address="0000:0a:00.1"), replace(GPU, address="0000:00:01.0", class_code="060400")
OTHER = replace(GPU, address="0001:0a:00.0", group=1)
DEVICES = [BRIDGE, GPU, AUDIO, OTHER]


def test_an_address_means_one_function_or_all_and_a_group_has_no_bridges():
    paths = {"0A:00": [GPU, AUDIO], "0a:00.1;0001:0a:00.0": [AUDIO, OTHER], "0a:01": NotFound}
    assert {path: outcome(selection.functions_at, DEVICES, path) for path in paths} == paths
    assert selection.group_of(DEVICES, [GPU]) == [GPU, AUDIO]
    checks = [outcome(selection.check_passable, DEVICES, [GPU], {each.address: 100}) for each in (OTHER, AUDIO)]
    assert checks == [None, Conflict]


def test_a_mapping_must_still_match_its_device():
    entry = {"path": "0a:00.0", "id": "0x10DE:0x2231", "subsystem-id": "1028:147e", "iommugroup": "0"}
    assert selection.mapped_functions(DEVICES, entry) == [GPU]
    for name in ("id", "subsystem-id", "iommugroup"):
        assert outcome(selection.mapped_functions, DEVICES, entry | {name: "1"}) is Conflict


def test_a_usb_device_is_chosen_by_id_or_port_but_never_a_hub():
    devices = [UsbDevice("1-1", 1, 2, "a:b"), UsbDevice("1-2", 1, 3, "a:b"), UsbDevice("1-3", 1, 4, "a:b", 9)]
    entries = (selection.usb_entry("0xA:0xB"), selection.usb_entry("1-2"), {"id": "a:c", "path": "1-2"}, {})
    assert [[each.number for each in selection.matching_usb(devices, one)] for one in entries] == [[2, 3], [3], [], []]


def test_which_mappings_are_valid():
    for kind, name, entries, valid in rows(f"""
        pci | a | node=n,path=01:00;02:00.1,id=8086:1520,iommugroup=-1 node=n,path=03:00,id=8086:1520 | yes
        pci | a | node=n,path=01:00 | no
        usb | a | node=n,id=1a86:55d4,path=1-2.3 node=m,id=1a86:55d4 | yes
        usb | a | node=n,id=1a86:55d4 node=N,id=1a86:55d5 | no
        usb | a | node=n,path=1-2 | no
        dir | {"a" * 36} | node=n,path=/srv | yes
        dir | {"a" * 37} | node=n,path=/srv | no
        dir | a | node=n,path=srv | no
        dir | 1a | node=n,path=/srv | no"""):
        found = outcome(mappings.check, kind, name, ResourceMapping(entries.split()), None)
        assert found is (None if valid == "yes" else InvalidInput), entries
    files = {
        "mapping/usb.cfg": b"a\n\tmap node=N # mine\nb\n\tmap node=m\n",
        "mapping/directory.cfg": b"c\n map node=n",
    }
    assert mappings.available_on(files.get, "n") == {"usb/a", "dir/c"}


def test_sysfs_has_usb_devices_and_huge_page_pools(tmp_path):
    for folder, files in rows("""
        bus/usb/devices/3-1.2 | devnum=10 idVendor=1a86 idProduct=55d4 bDeviceClass=ef speed=480 manufacturer=M \
            product=P serial=S
        bus/usb/devices/3-1.2:1.0 | bInterfaceClass=02
        kernel/mm/hugepages/hugepages-2048kB | free_hugepages=9 resv_hugepages=2 nr_hugepages=12
        devices/system/node/node0/hugepages/hugepages-2048kB | free_hugepages=4"""):
        (tmp_path / folder).mkdir(parents=True)
        for name, text in (each.split("=") for each in files.split()):
            (tmp_path / folder / name).write_text(f"{text}\n")
    sysfs = Sysfs(tmp_path)
    assert sysfs.usb({}, with_use=False) == [UsbDevice("3-1.2", 3, 10, "1a86:55d4", 0xEF, "480", "M", "P", "S")]
    assert (sysfs.free_pages(2048, ""), sysfs.free_pages(2048, "0"), sysfs.add_pages(2048, "", -20)) == (7, 4, -12)
