"""Every disk that a description names is imported from its own file, or named in a refusal or a warning."""

import os
import subprocess
from pathlib import Path

import pytest

from cluster.appliances import plan
from cluster.cli.qm_import import import_appliance
from cluster.errors import InvalidInput
from cluster.storage import untrusted
from cluster.storage.appliances import import_metadata
from lab.appliances import OVF, VMDK
from tests.storage.images import repack

FILE, DISK = '<File id="file2" href="data.vhd"/>', '<Disk diskId="disk2" fileRef="file2" capacity="512"/>'
ITEM = "<Item><HostResource>ovf:/disk/disk2</HostResource><ResourceType>17</ResourceType></Item>"


def ovf(file=FILE, disk=DISK, item=ITEM, machine=""):
    text, parts = (
        OVF,
        {"References": file, "DiskSection": disk, "VirtualHardwareSection": item, "VirtualSystem": machine},
    )
    for tag, added in parts.items():
        text = text.replace(f"</{tag}>", f"{added}</{tag}>")
    return text


def vmx(folder, drives, more=""):
    lines = "".join(f'{key}.present = "TRUE"\n{key}.fileName = "{file}"\n' for key, file in drives.items())
    (path := folder / "db.vmx").write_text(f'memSize = "512"\n{more}\n{lines}')
    return path


def flat(folder, name, extent="", type_="VMFS"):
    extent = extent or f"{name}-flat.vmdk"
    (folder / f"{name}.vmdk").write_text(f'# Disk DescriptorFile\nRW 1 {type_} "{extent}"\n')
    (folder / extent).write_bytes(name.encode().ljust(512))


def described(path):
    return import_metadata(path, str(path.parent))


def warned(path):
    return "\n".join(plan.differences(described(path)))


def content(folder, disk):
    (target := folder / "target.raw").write_bytes(b"")
    untrusted.copy(Path(disk["volid"]), target, "raw")
    return target.read_bytes().rstrip(b" \0")


@pytest.fixture(params=["ovf", "ova"])
def export(request, tmp_path):
    def write(text, data=b"data"):
        files = {VMDK.replace(" ", "_"): b"system", "data.vhd": data}
        repack(tmp_path / "web.ova", files, text)
        for name, each in {**files, "web.ovf": text.encode()}.items():
            (tmp_path / name).write_bytes(each)
        return tmp_path / f"web.{request.param}"

    return write


def test_disks_of_one_name_on_two_datastores_are_refused_until_each_has_its_own_files(tmp_path):
    flat(tmp_path, "db")
    with pytest.raises(InvalidInput, match="db.vmdk and /vmfs/volumes/store2/db/db.vmdk .* another name"):
        described(vmx(tmp_path, {"scsi0:0": "db.vmdk", "scsi0:1": "/vmfs/volumes/store2/db/db.vmdk"}))
    (tmp_path / "data.vmdk").write_bytes((tmp_path / "db.vmdk").read_bytes())
    with pytest.raises(InvalidInput, match="db.vmdk and data.vmdk .* db-flat.vmdk"):
        described(path := vmx(tmp_path, {"scsi0:0": "db.vmdk", "scsi0:1": "data.vmdk"}))
    flat(tmp_path, "data")
    assert [content(tmp_path, each) for each in described(path)["disks"].values()] == [b"db", b"data"]
    assert warned(path) == ""


def test_two_names_of_one_file_are_refused_as_on_a_share_that_ignores_case(tmp_path):
    (tmp_path / "db.vmdk").write_bytes(b"data")
    (tmp_path / "DB.vmdk").hardlink_to(tmp_path / "db.vmdk")
    with pytest.raises(InvalidInput, match="db.vmdk and DB.vmdk"):
        described(vmx(tmp_path, {"scsi0:0": "db.vmdk", "scsi0:1": "DB.vmdk"}))


@pytest.mark.parametrize(
    ("drives", "more", "name"),
    [
        ({"nvdimm0:0": "pmem.vmdk"}, "", "pmem.vmdk"),
        ({"scsi1:0": "off.VMDK"}, 'scsi1.present = "FALSE"', "off.VMDK"),
        ({}, 'scsi0:1.fileName = "detached.vmdk"', "detached.vmdk"),
        ({}, 'SCSI0:0.filename = "overridden.vmdk"', "overridden.vmdk"),
        ({"scsi0:1": "/vmfs/devices/disks/naa.1"}, "", "naa.1"),
        ({"scsi0:0": r"D:\other\db.vmdk"}, "", r"D:\other\db.vmdk"),
        ({"nvdimm0:0": "pmem.vmdk"} | {f"floppy{each}": "" for each in range(200)}, "", "pmem.vmdk"),
    ],
)
def test_a_vmx_disk_that_is_not_read_from_its_path_is_named(tmp_path, drives, more, name):
    flat(tmp_path, "db")
    assert name in warned(vmx(tmp_path, {"scsi0:0": "db.vmdk"} | drives, more))


@pytest.mark.parametrize(
    ("extent", "type_", "reason"),
    [("db-rdmp.vmdk", "VMFSRDM", "is a raw device mapping"), ("db-delta.vmdk", "VMFSSPARSE", "refers to another file")],
)
def test_a_raw_device_mapping_and_a_snapshot_are_refused(tmp_path, extent, type_, reason):
    flat(tmp_path, "db", extent, type_)
    with pytest.raises(InvalidInput, match=f"db.vmdk {reason}"):
        described(vmx(tmp_path, {"scsi0:0": "db.vmdk"}))


@pytest.mark.parametrize("link", ["<HostResource>ovf:/disk/disk2</HostResource>", "<InstanceID>disk2</InstanceID>"])
def test_a_disk_of_xencenter_is_imported(export, tmp_path, link):
    (tmp_path / "raw").write_bytes(b"xen".ljust(512))
    subprocess.run(["qemu-img", "convert", "-O", "vpc", "raw", "vhd"], cwd=tmp_path, check=True)
    path = export(ovf(item=f"<Item>{link}<ResourceType>19</ResourceType></Item>"), (tmp_path / "vhd").read_bytes())
    assert content(tmp_path, described(path)["disks"]["sata0"]) == b"xen" and "disk" not in warned(path)


@pytest.mark.parametrize(
    ("parts", "name"),
    [
        ({"item": ITEM.replace("17", "20")}, "data.vhd"),
        ({"item": ITEM.replace("17", "15")}, "data.vhd"),
        ({"item": ITEM.replace("<Item>", '<Item configuration="large">')}, "data.vhd"),
        ({"item": ""}, "data.vhd"),
        ({"item": "", "disk": ""}, "data.vhd"),
        ({"item": "", "disk": DISK.replace("disk2", "disk1")}, VMDK),
        ({"item": "", "disk": "", "file": FILE.replace("file2", "file1")}, VMDK),
        ({"file": FILE.replace("/>", ' size="5"/>')}, "data.vhd"),
        (
            {"machine": '<Machine><AttachedDevice type="HardDisk"><Image uuid="{a-1}"/></AttachedDevice></Machine>'},
            "a-1",
        ),
    ],
)
def test_an_ovf_disk_that_is_left_out_or_differs_is_named(export, parts, name):
    assert name in warned(export(ovf(**parts)))


@pytest.mark.parametrize("href", [VMDK, "web%20disk.vmdk", "web_disk.vmdk"])
def test_two_ovf_disks_in_one_file_are_refused(export, href):
    with pytest.raises(InvalidInput, match="would both be read from"):
        described(export(ovf(FILE.replace("data.vhd", href))))


def test_an_archive_without_the_last_chunk_is_refused(tmp_path):
    text, files = ovf(FILE.replace("/>", ' size="6" chunkSize="4"/>')), {VMDK: b"a", "data.vhd.000000000": b"1234"}
    repack(path := tmp_path / "web.ova", files, text)
    with pytest.raises(InvalidInput, match="whole disk data.vhd"):
        described(path)
    repack(path, files | {"data.vhd.000000001": b"56"}, text)
    assert "data.vhd" not in warned(path)


def test_a_disk_without_a_slot_is_named(tmp_path):
    for number in range(38):
        flat(tmp_path, f"d{number}")
    drives = {f"sata0:{number}": f"d{number}.vmdk" for number in range(37)}
    metadata = described(vmx(tmp_path, drives))
    assert str(plan.import_settings(metadata, plan.COMPATIBLE, {"": "a"}, {}, {})).count("import-from") == 37
    with pytest.raises(InvalidInput, match="d31.vmdk"):
        plan.import_settings(metadata, plan.VIRTIO, {"": "a"}, {}, {})
    with pytest.raises(InvalidInput, match="d37.vmdk"):
        described(vmx(tmp_path, drives | {"sata0:37": "d37.vmdk"}))


@pytest.mark.parametrize("option", ["ide2", "cdrom"])
def test_qm_names_a_disk_that_an_option_replaces(tmp_path, capsys, option):
    for name in "abc":
        flat(tmp_path, name)
    path = vmx(tmp_path, {"ide0:0": "a.vmdk", "ide0:1": "b.vmdk", "ide1:0": "c.vmdk"})
    import_appliance({"manifest": str(path), "storage": "local", "dryrun": 1, "given": {option: "none"}}, None)
    assert capsys.readouterr().err == f"WARN: A disk is not imported: {tmp_path}/c.vmdk\n"


@pytest.mark.parametrize(
    ("name", "options", "damaged"),
    [
        ("a.vmdk", "subformat=monolithicSparse", "a.vmdk"),
        ("a.vmdk", "subformat=twoGbMaxExtentSparse", "a-s001.vmdk"),
        ("a.vdi", "static=off", "a.vdi"),
        ("a.vdi", "static=on", "a.vdi"),
    ],
)
def test_a_truncated_disk_is_refused_instead_of_being_filled_with_zeros(tmp_path, name, options, damaged):
    (tmp_path / "raw").write_bytes(data := b"x" * (5 << 19))
    subprocess.run(["qemu-img", "convert", "-O", name[2:], "-o", options, "raw", name], cwd=tmp_path, check=True)
    assert content(tmp_path, {"volid": tmp_path / name}) == data
    os.truncate(tmp_path / damaged, 2 << 20)
    repack(tmp_path / "a.ova", {damaged: (tmp_path / damaged).read_bytes(), "next": data})
    for source in (name, f"a.ova/{name}") if damaged == name else (name,):  # an OVA cannot hold extents
        with pytest.raises(InvalidInput, match="truncated"):
            content(tmp_path, {"volid": tmp_path / source})


def test_a_vm_of_xencenter_boots_from_its_system_disk_with_its_firmware(export):
    tag = "VirtualSystemOtherConfigurationData"
    settings = "".join(
        f'<{tag} Name="{name}"><Value>{value}</Value></{tag}>'
        for name, value in (("HVM_boot_params", "order=cd;firmware=uefi"), ("platform", "secureboot=true;acpi=1"))
    )
    file, disk = FILE.replace("/>", ' size="8388608"/>'), DISK.replace("/>", ' isBootable="true"/>')
    metadata = described(path := export(ovf(file, disk, ITEM.replace("17", "19") + settings)))
    assert metadata["create-args"]["boot"] == "order=sata0;scsi0"
    assert (metadata["create-args"]["bios"], metadata["secure-boot"]) == ("ovmf", 1)
    assert "data.vhd" not in warned(path)


def test_a_relative_path_and_a_cd_drive_of_the_host_cause_no_disk_warning(tmp_path):
    flat(tmp_path, "db")
    path = vmx(tmp_path, {"scsi0:0": "./db.vmdk", "scsi0:1": "/vmfs/devices/cdrom/mpx.vmhba0"})
    assert warned(path) == "A device is not imported: scsi0:1"
