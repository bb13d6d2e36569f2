"""Each exporter's way to state the firmware, TPM, boot disk, MAC addresses and architecture."""

import subprocess
import tarfile

import pytest

from cluster.appliances.metadata import to_metadata
from cluster.appliances.ovf import read_ovf
from cluster.appliances.vmx import read_vmx
from cluster.errors import InvalidInput
from cluster.storage import names, untrusted
from cluster.storage.appliances import import_metadata
from tests.storage.images import repack


def item(type_, **fields):
    return (
        f"<Item>{''.join(f'<{tag}>{text}</{tag}>' for tag, text in {'ResourceType': type_, **fields}.items())}</Item>"
    )


def ovf(system="", hardware="", second=""):
    disks = "".join(item(17, InstanceID=n, HostResource=f"ovf:/disk/{n}", Parent="c") for n in (1, 2))
    return f"""<Envelope><References><File id="1" href="data"/><File id="2" href="system"/></References>
    <DiskSection><Disk diskId="1" fileRef="1" parentRef=""/><Disk diskId="2" fileRef="2" {second}/></DiskSection>
    <VirtualSystem>{system}<VirtualHardwareSection>{disks}{hardware}</VirtualHardwareSection></VirtualSystem>
    </Envelope>"""


def described(**parts):
    return to_metadata(read_ovf(ovf(**parts).encode()))


def boot_disk(metadata):
    return metadata["disks"][metadata["create-args"]["boot"].removeprefix("order=").partition(";")[0]]["volid"]


def test_an_ova_of_ovirt_whose_disks_have_no_extension(tmp_path):
    (tmp_path / "raw").write_bytes(data := b"system".ljust(1 << 20, b"\0"))
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", "raw", "image"], cwd=tmp_path, check=True)
    text = ovf(
        '<BiosType>2</BiosType><OperatingSystemSection ovf:id="121" ovirt:id="27"/>',
        item(10, ResourceSubType=3, MACAddress="56:6f:00:00:00:01", Address="{type=pci, slot=0x00}")
        + item(3, VirtualQuantity=8, num_of_sockets=2),
        'ovf:boot="true" ovf:disk-interface="VirtIO_SCSI"',
    )
    repack(tmp_path / "vm.ova", dict.fromkeys(("data", "system"), (tmp_path / "image").read_bytes()), text)
    with tarfile.open(tmp_path / "vm.ova", "a") as archive:
        for _ in range(2):
            archive.addfile(tarfile.TarInfo("pad"))
    metadata = import_metadata(tmp_path / "vm.ova", "import")
    expected = {"bios": "ovmf", "machine": "q35", "ostype": "win10", "sockets": 2, "scsihw": "virtio-scsi-pci"}
    assert expected.items() <= metadata["create-args"].items()
    assert metadata["net"] == {"net0": {"model": "virtio", "macaddr": "56:6F:00:00:00:01"}}
    assert (file := names.parse(boot_disk(metadata)).file) == "vm.ova/system.img"
    (tmp_path / "copy").touch()
    untrusted.copy(tmp_path / file, tmp_path / "copy", "raw")
    assert (tmp_path / "copy").read_bytes() == data


@pytest.mark.parametrize(("type_", "expected"), [(0, (None, None, 0)), (1, (None, "q35", 0)), (3, ("ovmf", "q35", 1))])
def test_the_other_firmware_types_of_ovirt(type_, expected):
    metadata = described(system=f"<BiosType>{type_}</BiosType>")
    assert (*map(metadata["create-args"].get, ("bios", "machine")), metadata["secure-boot"]) == expected


@pytest.mark.parametrize(
    "parts",
    [
        {"system": '<vbox:Machine><Hardware><TrustedPlatformModule type="v2_0"/></Hardware></vbox:Machine>'},
        {"hardware": item(0, Device="tpm")},
        {"hardware": "<{0}><Value>acpi=1;vtpm=true</Value></{0}>".format("VirtualSystemOtherConfigurationData")},
    ],
)
def test_a_tpm_is_replaced_with_a_warning(parts):
    assert described(**parts)["tpm"] and {"type": "tpm-state-lost"} in described(**parts)["warnings"]
    assert not described(system='<Machine><TrustedPlatformModule type="None"/></Machine>')["tpm"]


def test_the_boot_order_of_vsphere():
    order = '<BootOrderSection type="cdrom"/><vmw:BootOrderSection vmw:instanceId="2" vmw:type="disk"/>'
    assert (boot_disk(described()), boot_disk(described(system=order))) == ("data", "system")


@pytest.mark.parametrize(
    ("read", "text"),
    [
        (read_vmx, 'memSize = "64"\nguestOS = "arm-ubuntu-64"'),
        (read_ovf, ovf('<OperatingSystemSection vmw:osType="arm-ubuntu-64"/>')),
        (read_ovf, ovf("<OperatingSystemSection><OSType>Ubuntu_arm64</OSType></OperatingSystemSection>")),
    ],
    ids=["vmx", "vmware", "virtualbox"],
)
def test_an_arm_vm_is_refused(read, text):
    with pytest.raises(InvalidInput, match="x86-64"):
        to_metadata(read(text.encode()))


def test_fields_that_the_import_does_not_need_may_be_invalid():
    metadata = described(
        system='<OperatingSystemSection ovf:id="-100" vmw:osType="other3xLinux64Guest"/>',
        hardware=item(6, InstanceID="c", Address="0000:00:10.0") + item(3, VirtualQuantity=2, CoresPerSocket="auto"),
    )
    assert (metadata["create-args"]["ostype"], metadata["create-args"]["cores"]) == ("l26", 2)


@pytest.mark.parametrize("unit", ["byte*1024*1024", "byte * 1048576", "byte*1024^2", "KB*2^10"])
def test_a_unit_may_have_any_factors(unit):
    assert described(hardware=item(4, VirtualQuantity=64, AllocationUnits=unit))["create-args"]["memory"] == 64


def test_the_draft_format_is_refused_by_its_version():
    with pytest.raises(InvalidInput, match=r"OVF 0\.9"):
        read_ovf(b'<Envelope><Content xsi:type="ovf:VirtualSystem_Type"/></Envelope>')
