"""The hardware that Quire reads from VMX and OVF files."""

from cluster.appliances.model import Appliance, SourceDisk, SourceNic
from cluster.appliances.ovf import read_ovf
from cluster.appliances.vmx import read_vmx

STATIC, GENERATED = "00:50:56:00:00:0a", "00:0c:29:00:00:0b"
OVF = """<Envelope><References><File id="f" href="./my%20disk.vmdk" size="77" chunkSize="9"/></References>
<DiskSection><Disk diskId="d" fileRef="f" capacity="3" capacityAllocationUnits="byte * 2^30"/>
<Disk diskId="e" capacity="${size}"/></DiskSection><DeploymentOptionSection><Configuration id="small"/>
<Configuration id="large" default="true"/></DeploymentOptionSection><VirtualSystem id="web"><ProductSection>
<Property key="size" value="1"><Value configuration="large" value="4096"/></Property></ProductSection>
<Machine><Firmware type="EFI64"/><Adapter enabled="false" MACAddress="A"/><Adapter enabled="true" MACAddress="B"/>
</Machine><VirtualHardwareSection><ExtraConfig key="uefi.secureBoot.enabled" value="TRUE"/>
ITEMS</VirtualHardwareSection></VirtualSystem></Envelope>"""


def vmx(text, present=""):
    lines = ["memSize=64", *text.split(), *(f"{each}.present=TRUE" for each in present.split())]
    return read_vmx("\n".join('{} = "{}"'.format(*each.split("=")) for each in lines).encode())


def item(type_, attributes="", **fields):
    tags = "".join(f"<{tag}>{text}</{tag}>" for tag, text in {"ResourceType": type_, **fields}.items())
    return f"<Item {attributes}>{tags}</Item>"


def test_a_vmx_nic_keeps_the_address_that_it_uses():
    both = f"address={STATIC} generatedAddress={GENERATED}"
    for settings, mac in {
        f"address={STATIC.upper()}": STATIC,
        f"addressType=vpx address={STATIC}": STATIC,
        f"addressType=Static {both}": STATIC,
        f"addressType=generated {both}": GENERATED,
        both: GENERATED,
        "": "",
    }.items():
        text = " ".join(f"ethernet0.{each}" for each in f"virtualDev=E1000 networkName=LAN {settings}".split())
        assert vmx(text, "ethernet0").nics == [SourceNic("e1000", "LAN", mac)], settings


def test_the_platform_of_a_vmx_file():
    found = vmx(
        "displayName=a|22b numvcpus=6 cpuid.coresPerSocket=3 uuid.bios=00112233445566778899aabb-ccddeeff vm.genid=1 "
        "vm.genidX=-2 serial2.present=FALSE ethernet10.networkName=ten ethernet2.networkName=two",
        "serial0 serial1 floppy0 sound parallel0 pciPassthru0 ethernet10 ethernet2",
    )
    assert found == Appliance(
        'a"b',
        cpus=6,
        cores_per_socket=3,
        memory_mib=64,
        uuid="00112233-4455-6677-8899-aabbccddeeff",
        serial_ports=2,
        vmgenid="00000001-0000-0000-feff-ffffffffffff",
        nics=[SourceNic("", "two", ""), SourceNic("", "ten", "")],
        skipped=["sound", "floppy0", "parallel0", "pcipassthru0"],
    )
    assert vmx("vm.genid=1") == Appliance("", memory_mib=64)


def test_vmx_disks_are_ordered_by_bus_and_address_after_the_boot_disk():
    order = ["scsi0:2", "scsi0:10", "scsi1:0", "nvme0:0", "sata0:1", "ide0:0"]
    text = " ".join(f"{each}.fileName={each}.vmdk" for each in [*order, "scsi2:0"]) + (
        r" scsi2.present=FALSE scsi1.virtualDev=PVSCSI ide1:0.deviceType=cdrom-image ide1:0.fileName=C:\a.ISO"
        " ide1:1.deviceType=cdrom-raw ide1:1.fileName=auto sata0:2.deviceType=cdrom-raw sata0:2.clientDevice=TRUE"
    )
    present = " ".join(order[::-1]) + " scsi2:0 ide1:0 ide1:1 sata0:2"
    found = vmx(text, present)
    assert [each.file.removesuffix(".vmdk") for each in found.disks] == order
    assert (found.disks[0].model, found.disks[2].model, found.cdroms) == ("", "pvscsi", ["a.ISO", ""])
    assert vmx(f"{text} bios.hddOrder=SATA0:1,ide0:0", present).disks[:2] == [found.disks[4], found.disks[0]]


def test_the_default_configuration_of_an_ovf_file():
    items = [
        item(3, VirtualQuantity=6, CoresPerSocket=2),
        item(4, 'configuration="medium large"', VirtualQuantity=2, AllocationUnits="GigaBytes"),
        item(4, 'configuration="small"', VirtualQuantity=1), item(4, 'bound="max"', VirtualQuantity=9),
        item(5, InstanceID="i", Address=1, ResourceSubType="PIIX4"), item(20, InstanceID="n", ResourceSubType="NVMe"),
        item(17, HostResource="ovf:/disk/d", Parent="i", AddressOnParent=2), item(17, HostResource="e", Parent="n"),
        item(31, VirtualQuantity=5, AllocationUnits="KB"),
        item(10, ResourceSubType="VmxNet3", Address=STATIC, Connection="LAN"), item(10, ResourceSubType=6),
        item(15, HostResource="cd"), item(16), item(21), item(21), item(14), item(22), item(35),
        item(1, ResourceSubType="vmware.vtpm"), item(1, ResourceSubType="vmware.pcipassthrough"),
    ]  # fmt: skip
    assert read_ovf(OVF.replace("ITEMS", "".join(items)).encode()) == Appliance(
        "web", cpus=6, cores_per_socket=2, memory_mib=2048, uefi=True, secure_boot=True, tpm=True, serial_ports=2,
        configuration="large", has_properties=True, named_disks=["my disk.vmdk", "e"], cdroms=["cd", ""],
        disks=[
            SourceDisk("ide", 1, 2, "my disk.vmdk", 3 << 30, "piix4", "my disk.vmdk", stated_bytes=77, is_chunked=True),
            SourceDisk("nvme", 0, 0, "", 4096, "nvme", "e"), SourceDisk("sata", 0, 0, "", 5120),
        ],
        nics=[SourceNic("vmxnet3", "LAN", STATIC), SourceNic("e1000e", "", "B")],
        skipped=["floppy", "parallel", "sound", "pcipassthrough"],
    )  # fmt: skip
    assert read_ovf(OVF.replace("ITEMS", item(4, VirtualQuantity=512)).encode()).memory_mib == 512


def test_ovf_disks_of_a_controller_are_ordered_by_unit_after_the_boot_disk():
    def sizes(boot=""):
        addresses = {1: ("a", 10), 2: ("b", 0), 3: ("a", 0), 4: ("a", 2)}
        items = [item(6, InstanceID=name) for name in "ab"] + [
            item(17, InstanceID=size, VirtualQuantity=size, Parent=parent, AddressOnParent=unit)
            for size, (parent, unit) in addresses.items()
        ]
        return [each.size for each in read_ovf(OVF.replace("ITEMS", "".join(items) + boot).encode()).disks]

    assert sizes() == [3, 2, 4, 1]
    assert sizes('<BootOrderSection instanceId="4"/>') == [4, 3, 2, 1]


def test_an_ovirt_topology_stands_for_a_missing_cpu_count():
    for more, expected in (({}, (6, 3)), ({"threads_per_cpu": 2}, (12, 6))):
        found = read_ovf(OVF.replace("ITEMS", item(3, num_of_sockets=2, cpu_per_socket=3, **more)).encode())
        assert (found.cpus, found.cores_per_socket) == expected
