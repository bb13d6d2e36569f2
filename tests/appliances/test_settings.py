"""The settings that an imported VM gets."""

import pytest

from cluster.appliances.metadata import to_metadata
from cluster.appliances.model import Appliance, SourceDisk, SourceNic
from cluster.appliances.plan import import_settings
from cluster.errors import InvalidInput


def disks(buses, model=""):
    return [SourceDisk(bus, 0, 0, f"d{number}", 1 << 30, model) for number, bus in enumerate(buses.split())]


def settings(**fields):
    return to_metadata(Appliance("vm", **fields))["create-args"]


def test_the_os_type_follows_the_name_and_then_the_cim_number():
    for expected, names in {
        "win11": "windows11-64 windows2019srvNext-64 Windows2022_64",
        "win10": "windows9-64 Windows10_64 Windows2016_64 windows2019srv-64 117",
        "win8": "windows8srv-64 Windows2012_64 113 116", "win7": "windows7srv-64 103 105",
        "w2k8": "longhorn-64 winLonghornGuest Windows2008 76 77", "wvista": "winVistaGuest WindowsVista 73",
        "w2k3": "winNetStandard Windows2003 69 70", "wxp": "winXPPro WindowsXP 67", "w2k": "win2000Serv 58",
        "solaris": "solaris11-64 OpenSolaris 29", "l24": "other24xLinux Linux24 97 98",
        "l26": "rhel9-64 vmware-photon-64 sles15 centos8 Debian_64 36 79 85 96 101 109", "other": "freebsd-64 78 102",
    }.items():  # fmt: skip
        for name in names.split():
            found = settings(os_id=int(name)) if name.isdecimal() else settings(os=name, os_id=1)
            assert found["ostype"] == expected, name
    assert settings(os="windows11-64", os_id=105)["ostype"] == "win11"


def test_cpus_controllers_and_limits():
    for cpus, cores, expected in ((6, 2, (3, 2)), (6, 4, (1, 6)), (6, 0, (1, 6)), (0, 0, (1, 1))):
        assert tuple(map(settings(cpus=cpus, cores_per_socket=cores).get, ("sockets", "cores"))) == expected
    for bus, model, expected in (
        ("scsi", "virtualscsi", "pvscsi"),
        ("nvme", "", "pvscsi"),
        ("scsi", "buslogic", "lsi"),
    ):
        assert settings(disks=disks(bus, model))["scsihw"] == expected
    assert settings(disks=disks("ide " * 5))["boot"] == "order=ide0;ide1;ide2;ide3;scsi0"
    assert [key for key in settings(serial_ports=5) if "serial" in key] == [f"serial{each}" for each in range(4)]
    settings(nics=[SourceNic("", "", "")] * 32)
    with pytest.raises(InvalidInput):
        settings(nics=[SourceNic("", "", "")] * 33)


def test_every_difference_has_a_warning():
    metadata = to_metadata(
        Appliance(
            "-My  VM (2)..test",
            memory_mib=64,
            uefi=True,
            uuid="u",
            vmgenid="g",
            has_properties=True,
            configuration="big",
            disks=disks("scsi nvme"),
            cdroms=["a.iso", ""],
            serial_ports=1,
            skipped=["sound"],
            nics=[SourceNic("vlance", "LAN", "08-00-27-aa-bb-cc"), SourceNic("new", "", "auto")],
        )
    )
    assert metadata["create-args"] == {
        "name": "My-VM-2.test",
        "ostype": "other",
        "cores": 1,
        "sockets": 1,
        "memory": 64,
        "bios": "ovmf",
        "scsihw": "lsi",
        "smbios1": "uuid=u",
        "vmgenid": "g",
        "boot": "order=scsi0;scsi1",
        "serial0": "socket",
        "ide2": "none,media=cdrom",
        "ide3": "none,media=cdrom",
    }
    first = {"model": "pcnet", "macaddr": "08:00:27:AA:BB:CC", "network": "LAN"}
    assert metadata["net"] == {"net0": first, "net1": {"model": "e1000"}}
    assert [" ".join(each.values()) for each in metadata["warnings"]] == [
        "efi-state-lost bios ovmf",
        "ovmf-with-lsi-unsupported scsihw lsi",
        "properties-ignored",
        "default-configuration big",
        "nvme-unsupported scsi1",
        "serial-port-socket-only serial0",
        "cdrom-image-ignored a.iso",
        "device-ignored sound",
    ]
    assert not to_metadata(Appliance("vm", secure_boot=True))["secure-boot"]


@pytest.mark.parametrize(
    ("hardware", "order", "controller", "models"),
    [
        ("original", "scsi0 scsi1 scsi2 scsi3 scsi4 scsi5 sata0 ide0", "lsi", "vmxnet3 e1000e pcnet"),
        ("compatible", "sata0 sata1 sata2 sata3 sata4 sata5 scsi0 ide0", "virtio-scsi-single", "e1000 e1000e pcnet"),
        ("virtio", "scsi0 scsi1 scsi2 scsi3 scsi4 scsi5 scsi6 scsi7", "virtio-scsi-single", "virtio virtio virtio"),
    ],
)
def test_the_chosen_hardware_storages_and_identity(hardware, order, controller, models):
    drives = [*disks("scsi " * 6 + "sata"), SourceDisk("ide", 0, 0, "", 21 << 29)]
    nics = [SourceNic(each, "", "020000000001") for each in ("vmxnet3", "e1000e", "pcnet32")]
    metadata = to_metadata(Appliance("vm", uuid="u", vmgenid="g", disks=drives, nics=nics))
    choices = metadata, hardware, {"": "usual", "scsi1": "nas"}, {"nas": "qcow2"}, dict.fromkeys(metadata["net"], "")
    kept, new, keys = import_settings(*choices), import_settings(*choices, unique=True), order.split()
    assert (kept["boot"], kept["scsihw"]) == (f"order={';'.join(keys)}", controller)
    assert [kept[keys[0]], kept[keys[1]]] == ["usual:0,import-from=d0", "nas:0,import-from=d1,format=qcow2"]
    assert (kept[keys[-1]], kept["net0"]) == ("usual:10.5", f"{models.split()[0]}=02:00:00:00:00:01")
    assert [new[f"net{each}"] for each in range(3)] == models.split()
    assert kept.keys() - new.keys() == {"smbios1", "vmgenid"} and not kept.keys() & {"efidisk0", "tpmstate0"}
