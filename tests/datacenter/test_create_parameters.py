"""The API parameters that Create VM and Create container derive from their input."""

import pytest

from cluster.errors import InvalidInput
from cluster.guests.keys import Kind
from datacenter.guest_forms import create_container, create_from_template, create_series, create_vm, volumes
from datacenter.guest_forms.config import Guest

LINUX = {"ostype": "l26", "storage": "ssd", "size": "8", "net0": "vmbr0"}
TEMPLATE = {
    "sockets": "2",
    "cores": "2",
    "vcpus": "3",
    "memory": "current=4096",
    "balloon": "2048",
    "tags": "a;b",
    "net0": "e1000=BC:24:11:00:00:01,bridge=vmbr0,tag=5,firewall=1,mtu=1400",
    "ide2": "ssd:vm-900-cloudinit",
    "sshkeys": "old%20key%0A",
    "ipconfig0": "ip6=auto",
}
UNCHANGED = {
    "node": "beta",
    "storage": "ssd",
    "size": "8",
    "cores": "4",
    "memory": "4096",
    "tags": "a, b",
    "onboot": "0",
    "net0": "vmbr0",
    "tag": "5",
}


def refused(convert, *args):
    with pytest.raises(InvalidInput) as raised:
        convert(*args)
    return " ".join(raised.value.fields)


def test_a_cloud_image_is_imported_and_configured_by_cloud_init():
    typed = {"url": "https://example.org/a,b.img", "tag": "5", "address": "fd00::2/64", "gateway": "fd00::1"}
    assert create_vm.settings(LINUX | typed | {"onboot": "0", "ha-managed": "1", "start": "0"}, {"ssd"}) == {
        "ostype": "l26",
        "ha-managed": "1",
        "start": "0",
        "scsihw": "virtio-scsi-pci",
        "agent": "1",
        "scsi0": "ssd:0,import-from=https://example.org/a%2Cb.img,size=8G,format=raw,discard=on",
        "scsi1": "ssd:cloudinit",
        "serial0": "socket",
        "boot": "order=scsi0;net0",
        "net0": "virtio,bridge=vmbr0,tag=5,firewall=1",
        "ipconfig0": "ip6=fd00::2/64,gw6=fd00::1",
    }


def test_windows_without_drivers_gets_devices_that_its_installer_supports():
    typed = LINUX | {"ostype": "win11", "installer": "https://example.org/Win.ISO?x", "net0": "nat"}
    assert create_vm.settings(dict(typed)) == {
        "ostype": "win11",
        "sata0": "ssd:8,format=qcow2,discard=on",
        "net0": "e1000e",
        "boot": "order=sata0;ide2;net0",
        "ide2": "https://example.org/Win.ISO?x,media=cdrom",
        "machine": "q35",
        "bios": "ovmf",
        "efidisk0": "ssd:1,efitype=4m,pre-enrolled-keys=1",
        "tpmstate0": "ssd:1,version=v2.0",
    }
    assert create_vm.settings(typed | {"firmware": "ovmf"})["efidisk0"].endswith("pre-enrolled-keys=0")
    assert refused(create_vm.settings, typed | {"firmware": "seabios"}) == "firmware"
    assert "bios" not in create_vm.settings(typed | {"ostype": "win10", "firmware": "seabios"})


def test_a_container_uses_dhcp_unless_it_has_an_address():
    usual = {"ostemplate": "t", "storage": "ssd", "size": "1,5", "bridge": "vmbr0", "nesting": "0"}
    for typed, more in (
        ({}, {"net0": "name=eth0,bridge=vmbr0,ip=dhcp,firewall=1"}),
        ({"bridge": "", "nesting": "1"}, {"features": "nesting=1,keyctl=1"}),
        (
            {"tag": "5", "address": "10.0.0.2/8", "gateway": "10.0.0.1"},
            {"net0": "name=eth0,bridge=vmbr0,tag=5,ip=10.0.0.2/8,gw=10.0.0.1,firewall=1"},
        ),
    ):
        assert create_container.settings(usual | typed) == {"ostemplate": "t", "storage": "ssd", "rootfs": "1.5"} | more
    assert refused(create_container.settings, usual | {"bridge": "", "address": "10.0.0.2/8"}) == "bridge"
    assert refused(create_container.settings, usual | {"gateway": "10.0.0.1"}) == "gateway"


def test_only_differences_from_a_template_are_sent():
    def deployed(typed, **stored):
        template = Guest(900, "alpha", Kind.MACHINE, TEMPLATE | stored, {}, frozenset(), "", ())
        return create_from_template.settings(UNCHANGED | typed, template, "8")

    usual = {"node": "alpha", "vmid": 900, "target": "beta", "storage": "ssd"}
    for typed, more in (
        ({}, {}),
        ({"vmid": "101", "size": "9", "onboot": "1"}, {"newid": "101", "disk-size": "9G", "onboot": "1"}),
        ({"cores": "2", "tags": ""}, {"cores": "2", "sockets": "1", "vcpus": "2", "tags": ""}),
        ({"memory": "2048"}, {"memory": "2048"}),
        ({"memory": "2047"}, {"memory": "2047", "balloon": "2047"}),
        ({"tag": ""}, {"net0": "e1000,bridge=vmbr0,firewall=1,mtu=1400"}),
        ({"net0": "nat", "tag": ""}, {"net0": "e1000,mtu=1400"}),
        ({"sshkeys": "new key\nold key"}, {"sshkeys": "new key\nold key"}),
        ({"sshkeys": "new key"}, {"sshkeys": "new key\nold key"}),
    ):
        assert deployed(typed) == usual | more, typed
    assert deployed({}, ipconfig0="ip=10.0.0.2/8,gw=10.0.0.1") == usual | {"ipconfig0": "ip=dhcp"}
    sizes = [create_from_template.size_of({"maxdisk": size}) for size in (0, 8 << 30, (8 << 30) + 1)]
    assert sizes == ["0.01", "8", "8.01"]


def test_sizes_and_counts_have_limits():
    assert [volumes.gib({"size": text}) for text in ("0,01", "2.5 GiB", "3g")] == ["0.01", "2.5", "3"]
    assert {refused(volumes.gib, {"size": text}) for text in ("0.00", "1.234", "-1", "2M", "")} == {"size"}
    sizes = (1023, 1024, 1 << 20, 1280 << 20, 1 << 40)
    assert list(map(volumes.in_units, sizes)) == ["1023 B", "1 KiB", "1 MiB", "1.25 GiB", "1 TiB"]
    assert len(create_series.expand({"count": "20"})) == 20
    assert {refused(create_series.expand, {"count": text}) for text in ("0", "21")} == {"count"}
