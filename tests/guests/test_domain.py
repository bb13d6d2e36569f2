"""What libvirt is told of a machine: users' text stays text, and each device is where the guest looks for it."""

from __future__ import annotations

from dataclasses import replace
from xml.etree import ElementTree as ET

import pytest

from cluster.errors import InvalidInput
from cluster.guests.config import parse
from cluster.guests.domain import domain_xml
from cluster.guests.machine import describe
from tests.guests.examples import NODE, SOCKETS, domain

CONFIG = """\
boot: order=scsi0;net0
cores: 2
memory: 1024
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=5,rate=2
scsi0: local:100/vm-100-disk-0.qcow2,size=8G,discard=on,mbps_rd=10
scsihw: virtio-scsi-single
serial0: socket
agent: 1
"""


def found(root: ET.Element, path: str) -> dict[str, str]:
    element = root.find(path)
    assert element is not None, path
    return dict(element.attrib)


def test_a_disk_is_where_the_config_says_and_boots_first() -> None:
    root = domain(CONFIG)
    assert found(root, "devices/disk/source") == {"file": "/images/local:100/vm-100-disk-0.qcow2"}
    assert found(root, "devices/disk/boot") == {"order": "1"}
    assert found(root, "devices/disk/driver")["discard"] == "unmap"
    assert root.findtext("devices/disk/iotune/read_bytes_sec") == str(10 * 2**20)


@pytest.mark.parametrize(
    ("qemu", "options", "io"),
    [
        *((qemu, "", "threads") for qemu in ("", "7.2.22", "10.0.6", "10.1.2")),
        *((qemu, "", "io_uring") for qemu in ("10.0.7", "10.0.11", "10.1.3", "11.0.0")),
        ("7.2.22", ",aio=io_uring", "threads"),
        ("7.2.22", ",aio=native", "native"),
        ("11.0.0", ",aio=threads", "threads"),
        ("11.0.0", ",media=cdrom", "threads"),
    ],
)
def test_a_qemu_that_can_freeze_with_io_uring_is_not_given_it(qemu: str, options: str, io: str) -> None:
    config = parse(f"scsi0: local:100/vm-100-disk-0.qcow2{options}\n".encode())
    root = ET.fromstring(domain_xml(describe(config, 100, replace(NODE, qemu=qemu)), SOCKETS))
    assert found(root, "devices/disk/driver")["io"] == io


def test_a_network_card_keeps_the_slot_that_names_it_in_the_guest() -> None:
    assert found(domain(CONFIG), "devices/interface/address")["slot"] == "0x12"
    behind_bridges = found(domain(CONFIG + "machine: q35\n"), "devices/interface/address")
    assert (behind_bridges["bus"], behind_bridges["slot"]) == ("0x06", "0x12")


def test_a_network_card_without_a_bridge_has_a_network_of_its_own() -> None:
    card = domain(CONFIG.replace(",bridge=vmbr0", "")).find("devices/interface")
    assert card is not None and card.get("type") == "user" and card.find("source") is None


def test_consoles_and_the_agent_are_sockets_in_the_guest_s_folder() -> None:
    root = domain(CONFIG)
    assert found(root, "devices/serial/source")["path"] == "/run/quire/100/serial0"
    assert found(root, "devices/channel/source")["path"] == "/run/quire/100/agent"
    assert found(root, "devices/graphics/listen") == {"type": "none"}  # libvirt hands the screen over


def test_without_hardware_s_help_the_machine_is_emulated() -> None:
    root = domain(CONFIG + "cpu: host\n", kvm=False)
    assert root.get("type") == "qemu" and found(root, "cpu")["mode"] == "maximum"


def test_text_of_users_stays_text() -> None:
    name = 'a</title><devices/>&"\x07'
    machine = describe(parse(CONFIG.encode()), 100, NODE)
    root = ET.fromstring(domain_xml(replace(machine, name=name), SOCKETS))
    assert root.findtext("title") == name.replace("\x07", "\N{REPLACEMENT CHARACTER}")


@pytest.mark.parametrize(
    ("line", "key"),
    [("vga: hologram", "vga"), ("scsihw: floppy", "scsihw"), ("vcpus: 9", "vcpus"), ("scsi1: none", "scsi1"),
     ("memory: much", "memory")],
)  # fmt: skip
def test_what_cannot_be_made_is_refused_by_its_key(line: str, key: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        domain(CONFIG.replace("memory: 1024\n", "") + line + "\n")
    assert set(refused.value.fields) == {key}


def test_a_tpm_keeps_what_it_holds_when_the_machine_stops() -> None:
    assert domain("tpmstate0: local:100/a.raw").find("devices/tpm/backend").get("persistent_state") == "yes"


def warnings(text):
    return describe(parse(text.encode()), 100, NODE).warnings


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("scsi0: local:100/a.raw,iothread=1", "virtio-scsi-single"),
        ("sata0: local:100/a.raw,vendor=ACME", "vendor"),
        ("virtio0: local:100/a.raw,ssd=1", "ssd"),
        ("scsi0: local:100/a.raw,wwn=12", "wwn"),
        ("net0: virtio=BC:24:11:00:00:01,tag=5", "no bridge"),
        ("net0: e1000=BC:24:11:00:00:01,bridge=vmbr0,queues=4", "queues"),
        ("cpu: host,flags=+hv-tlbflush", "not Windows"),
        ("machine: pc,viommu=intel", "q35"),
        ("numa0: cpus=0,memory=512", "Set numa to 1"),
        ("numa: 1\nnuma0: cpus=0,memory=100", "512 MiB"),
        ("smbios1: base64=1,serial=not base64!", "serial"),
        ("startdate: 2023-02-30", "startdate"),
        ("affinity: all", "affinity"),
    ],
)
def test_a_stored_setting_that_cannot_apply_causes_a_warning_and_does_not_stop_the_vm(line, named):
    (warning,) = warnings(line)
    assert named in warning
    domain(line)


def test_an_ordinary_config_causes_no_warning():
    assert warnings(CONFIG + "virtio0: local:100/a.raw,ssd=0\nsata0: local:100/b.raw,iothread=0\n") == ()


@pytest.mark.parametrize("source", ["/etc/shadow", "/dev/urandom/../sda", "/dev/random0"])
def test_the_rng_never_reads_another_file_of_the_host(source):
    assert domain(f"rng0: source={source}").findtext("devices/rng/backend") == "/dev/urandom"


def test_an_undefined_custom_cpu_model_is_refused_by_name():
    with pytest.raises(InvalidInput, match="custom-foo is not defined"):
        domain("cpu: custom-foo")
