"""How the pages of a guest read its devices, and what an edit of one field stores."""

import pytest

from cluster.errors import InvalidInput
from cluster.guests.keys import Kind
from datacenter.guest_forms import container, host_devices, vm_devices, vm_drives, vm_passthrough
from datacenter.machines import devices

VM, CT = Kind.MACHINE, Kind.CONTAINER


def edited(form, key, config, kind=VM, **typed):
    shown = {each.name: each.value for each in form.bind(kind, key, config)}
    return form.changes(kind, key, config, shown | typed)


def test_an_edit_is_stored_in_the_notation_of_its_option():
    for form, key, before, typed, after in (
        (vm_drives.DISK, "scsi0", "ssd:a", {"discard": "1"}, "ssd:a,discard=on"),
        (vm_drives.DISK, "scsi0", "ssd:a,discard=on", {"discard": "0"}, "ssd:a"),
        (vm_drives.DISK, "scsi0", "ssd:a", {"backup": "0"}, "ssd:a,backup=0"),
        (vm_drives.DISK, "scsi0", "ssd:a", {"serial": "a b"}, "ssd:a,serial=a%20b"),
        (vm_passthrough.USB, "usb0", "host=1-2", {"mapping": "key"}, "mapping=key"),
        (vm_passthrough.USB, "usb0", "mapping=key", {"host": "1-2"}, "1-2"),
        (container.MOUNT_POINT, "mp0", "ssd:a,mp=/srv", {"idmap": "1"}, "ssd:a,mp=/srv,idmap=passthrough"),
        (container.NIC, "net0", "name=eth0,ip6=fd00::2/64", {"gw6": "fd00::1"}, "name=eth0,ip6=fd00::2/64,gw6=fd00::1"),
    ):
        kind = CT if form in (container.MOUNT_POINT, container.NIC) else VM
        assert edited(form, key, {key: before}, kind, **typed) == {key: after}
    assert edited(vm_devices.MEMORY, "memory", {}, ballooning="0") == {"balloon": "0"}
    assert edited(vm_devices.MEMORY, "memory", {"balloon": "0"}, ballooning="1") == {"balloon": ""}


def test_minimum_memory_and_active_vcpus_may_reach_their_maximum():
    for form, config, key, most in (
        (vm_devices.MEMORY, {}, "balloon", 512),
        (vm_devices.PROCESSORS, {"sockets": "2", "cores": "3"}, "vcpus", 6),
        (vm_devices.PROCESSORS, {"smp": "4"}, "vcpus", 4),
    ):
        assert edited(form, form.name, config, **{key: str(most)}) == {key: str(most)}
        with pytest.raises(InvalidInput):
            edited(form, form.name, config, **{key: str(most + 1)})


def test_drives_are_told_apart_and_ordered_by_number():
    config = {"scsi10": "ssd:b", "scsi2": "file=ssd:a,size=8G", "ide0": "none,media=cdrom", "unused0": "ssd:c"}
    assert devices.disks(config) == [
        {"key": "scsi2", "volume": "ssd:a", "size": "8G"},
        {"key": "scsi10", "volume": "ssd:b", "size": ""},
    ]
    config["ide2"] = "ssd:100/vm-100-cloudinit.qcow2,media=cdrom"
    forms = (vm_drives.DISK, vm_drives.CD_DRIVE, vm_drives.CLOUD_INIT_DRIVE)
    assert [form.keys_in(VM, config) for form in forms] == [["scsi2", "scsi10"], ["ide0"], ["ide2"]]


def test_a_nic_has_its_mac_and_ip_addresses_in_every_notation():
    config = {"net0": "e1000=A", "net1": "model=virtio,macaddr=B", "net2": "name=eth0,hwaddr=C,ip=dhcp"}
    found = devices.cards(config | {"ipconfig1": "ip=10.0.0.2/8,gw=10.0.0.1,ip6=fd00::2/64"})
    assert [(each["model"], each["address"], each["ip"]) for each in found] == [
        ("e1000", "A", ""),
        ("virtio", "B", "10.0.0.2 fd00::2"),
        ("", "C", "dhcp"),
    ]


def test_host_devices_are_offered_by_function_card_id_and_port():
    ids = ("0000:01:00.0", "0000:01:00.1", "0000:02:00.0")
    pci = host_devices.pci_choices([{"id": id_, "vendor": "v", "device": "d", "iommugroup": 0} for id_ in ids])
    assert [value for value, _label in pci] == ["0000:01:00", *ids] and "group 0" in pci[0][1]
    key = {"class": 0, "vendid": "1050", "prodid": "0407", "busnum": 1, "usbpath": "2.3"}
    hub = key | {"class": 9, "usbpath": "2"}
    assert list(dict(host_devices.usb_choices([key, hub]))) == ["1050:0407", "1-2.3"]
