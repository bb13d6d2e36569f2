"""libvirt's description of a machine becomes a guest's file, and comes out of it again."""

from xml.etree import ElementTree as ET

import pytest

from cluster.guests import adoption
from cluster.guests.config import parse, render

XML = """<domain type="kvm"><name>Büro server</name><uuid>1-2</uuid><description>100 % ours
[before]</description><memory unit="KiB">2097152</memory><vcpu>2</vcpu><cpu mode="host-passthrough"/>
<os><type machine="pc-q35-7.2">hvm</type><nvram>/srv/vars.fd</nvram></os><devices>
<disk type="file" device="cdrom"><target bus="sata"/><readonly/></disk>
<disk type="file" device="disk"><driver type="qcow2"/><source file="/srv/my disk.img"/><target bus="virtio"/></disk>
<interface type="bridge"><mac address="52:54:00:aa:bb:cc"/><source bridge="br0"/><model type="virtio"/></interface>
<graphics type="spice"/></devices></domain>"""


def test_the_file_says_what_the_machine_is_and_keeps_its_description_whole() -> None:
    config = parse(render(adoption.config_of(XML, XML, autostart=True)))
    assert config.notes == [] and adoption.obstacles(XML, XML) == []
    assert config.main.items() >= {
        "memory": "2048", "cores": "2", "cpu": "host", "bios": "ovmf", "boot": "order=virtio0;sata0", "onboot": "1",
        "net0": "virtio=52:54:00:AA:BB:CC,bridge=br0", "sata0": "none,media=cdrom", "vga": "none",
    }.items()  # fmt: skip
    assert adoption.own_files(config) == {"/srv/my disk.img": "qcow2", "/srv/vars.fd": "raw"}
    moved = adoption.own_xml(config, {path: path.replace("/srv/", "/new/") for path in adoption.own_files(config)})
    assert ET.canonicalize(moved) == ET.canonicalize(XML.replace("/srv/", "/new/"))


@pytest.mark.parametrize(
    ("old", "new"),
    [("my disk", "a,b"), ('"spice"', '"vnc" passwd="x"'), ("<devices>", "<devices><tpm/>"), ('"sata"', '"usb"')],
)
def test_what_would_be_lost_or_shown_keeps_it_from_being_adopted(old: str, new: str) -> None:
    assert len(adoption.obstacles(XML.replace(old, new), XML.replace(old, new))) == 1


def test_settings_cannot_make_a_machine_an_adopted_one() -> None:
    config = parse(b"libvirt-uuid: 1-2\nscsi0: /etc/shadow\n#[special:adopted]\n")
    assert not adoption.is_adopted(config) and adoption.own_files(config) == {}


def test_a_disk_that_prevents_adoption_is_named() -> None:
    xml = XML.replace('<target bus="virtio"/>', '<target dev="sdb" bus="usb"/>')
    assert "sdb" in adoption.obstacles(xml, xml)[0]


def test_storage_that_a_conversion_leaves_behind_is_named() -> None:
    more = """<memory model="nvdimm"><source><path>/srv/pmem</path></source></memory></devices>
    <commandline xmlns="urn:qemu"><arg value="-drive"/><arg value="file=/srv/nvme.img,if=none"/></commandline>"""
    xml = XML.replace("</devices>", more)
    assert adoption.unlisted_disks(adoption.config_of(xml, xml, autostart=False)) == ["/srv/pmem", "/srv/nvme.img"]


def test_the_config_shows_the_devices_and_boot_order_of_the_domain():
    xml = """<domain type="qemu"><name>a b</name><uuid>1-2</uuid><memory>1024</memory><clock offset="localtime"/>
    <cpu><model>EPYC</model></cpu><os><type machine="pc"/></os><devices><controller model="virtio-scsi"/>
    <disk type="file"><source file="/a"/><target bus="scsi"/><boot order="2"/><readonly/></disk>
    <disk type="block"><source dev="/dev/b"/><target bus="scsi"/><boot order="1"/></disk><graphics type="vnc"/>
    <serial type="pty"/><channel><target name="org.qemu.guest_agent.0"/></channel></devices></domain>"""
    assert adoption.config_of(xml, xml, autostart=False).main == {
        "name": "a-b",
        "smbios1": "uuid=1-2",
        "memory": "1",
        "cores": "1",
        "cpu": "EPYC",
        "machine": "pc",
        "kvm": "0",
        "scsihw": "virtio-scsi-pci",
        "boot": "order=scsi1;scsi0",
        "serial0": "socket",
        "agent": "1",
        "localtime": "1",
        "scsi0": "/a,format=raw,ro=1",
        "scsi1": "/dev/b,format=raw",
    }
    assert adoption.own_files(adoption.config_of(xml, xml, autostart=False)) == {"/a": "raw"}
    for added in ("<hostdev/>", "<filesystem/>", "<interface type='direct'/>"):
        assert len(adoption.obstacles(xml.replace("</devices>", f"{added}</devices>"), xml)) == 1
    assert len(adoption.obstacles(xml, xml.replace('"/a"', '"/c"'))) == 1
