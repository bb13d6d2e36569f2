"""OVA, OVF and VMX files, as they are exported and as they may be crafted."""

import gzip
import os
from pathlib import Path

import pytest

from cluster.appliances import plan
from cluster.errors import InvalidInput
from cluster.storage import progress, untrusted
from cluster.storage.appliances import import_metadata
from lab.appliances import MAC, OVF, VMDK, pack_ova
from tests.storage.images import repack

DISK = os.urandom(100_000).ljust(1 << 20, b"\0") * 4
VMX = f"""displayName = "Büro"
memSize = "2048"
firmware = "efi"
uefi.secureBoot.enabled = "TRUE"
guestOS = "windows11-64"
vtpm.present = "TRUE"
nvme0:0.present = "TRUE"
nvme0:0.fileName = "/vmfs/volumes/other/{VMDK}"
ethernet0.present = "TRUE"
ethernet0.virtualDev = "vmxnet3"
ethernet0.generatedAddress = "{MAC}"
"""


@pytest.fixture
def ova(tmp_path):
    (tmp_path / "disk.raw").write_bytes(DISK)
    return pack_ova(tmp_path / "disk.raw", tmp_path / "web.ova")


def imported(path):
    (target := path.with_name("target.raw")).touch()
    untrusted.copy(Path(import_metadata(path, str(path.parent))["disks"]["scsi0"]["volid"]), target, "raw")
    return target.read_bytes()


def test_a_disk_is_read_from_the_archive_with_progress_and_from_beside_its_description(ova):
    shares = []
    with progress.listening(shares.append):
        assert imported(ova) == DISK
    assert shares and shares == sorted(shares)
    assert imported(ova.with_suffix(".ovf")) == DISK


@pytest.mark.parametrize(
    "files",
    [
        lambda disk: {VMDK: gzip.compress(disk)},
        lambda disk: {f"./export/{VMDK}": disk, "._web.ovf": b"macOS"},
        lambda disk: {f"{VMDK}.000000000": disk[:70_001], f"{VMDK}.000000001": disk[70_001:]},
        lambda disk: {f"{VMDK}.000000000": disk[:512], f"{VMDK}.000000001": disk},
    ],
    ids=["compressed", "in a folder", "split", "versions"],
)
def test_other_ways_of_packing_give_the_same_disk(ova, files):
    repack(ova, files(ova.with_name(VMDK).read_bytes()))
    assert imported(ova) == DISK


@pytest.mark.parametrize(
    ("files", "ovf", "reason"),
    [
        ({VMDK: "/etc/passwd"}, OVF, "is a link"),
        ({"../x": b""}, OVF, "outside of the archive"),
        ({"web.mf": f"SHA1({VMDK})= {'0' * 40}\r\n".encode()}, OVF, "does not match its checksum"),
        ({VMDK: b'createType="vmfs"\nRW 8 FLAT "/etc/passwd" 0\n'}, OVF, "refers to another file"),
        (dict.fromkeys(map(str, range(1100)), b""), OVF, "more than 1024 files"),
        ({"x" * (5 << 20): b""}, OVF, "headers are too large"),
        ({}, OVF.replace(VMDK, "..%2Fother.vmdk"), "not a file beside it"),
        ({}, OVF.replace(VMDK, "other.vmdk"), "does not contain"),
        ({}, '<!DOCTYPE a [<!ENTITY b SYSTEM "file:///etc/passwd">]><a>&b;</a>', "DOCTYPE"),
        ({}, "<a>" * 40, "32 levels"),
        ({}, OVF + " " * (4 << 20), "larger than 4 MiB"),
        ({}, OVF.replace(">512<", ">much<"), "not a whole number"),
    ],
    ids=lambda value: value if isinstance(value, str) and len(value) < 40 else "",
)
def test_a_crafted_archive_is_refused(ova, files, ovf, reason):
    repack(ova, {VMDK: ova.with_name(VMDK).read_bytes(), **files}, ovf)
    with pytest.raises(InvalidInput, match=reason):
        imported(ova)


def test_a_truncated_archive_is_refused(ova):
    os.truncate(ova, ova.stat().st_size // 2)
    with pytest.raises(InvalidInput, match="truncated"):
        imported(ova)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_windows_from_a_vmx_file_starts_on_devices_that_need_no_drivers(ova, encoding):
    (path := ova.with_suffix(".vmx")).write_text(VMX, encoding, newline="\r\n")
    metadata = import_metadata(path, "local:import")
    settings = plan.import_settings(metadata, plan.COMPATIBLE, {"": "fast"}, {}, {"net0": "bridge=vmbr0"})
    assert settings.items() >= {
        ("name", "Buro"),
        ("ostype", "win11"),
        ("machine", "q35"),
        ("boot", "order=sata0"),
        ("sata0", f"fast:0,import-from=local:import/{VMDK}"),
        ("net0", f"e1000={MAC},bridge=vmbr0"),
        ("efidisk0", "fast:1,efitype=4m,pre-enrolled-keys=1"),
        ("tpmstate0", "fast:1,version=v2.0"),
    }
    assert "BitLocker" in " ".join(plan.differences(metadata))
    ova.with_name(VMDK).unlink()
    with pytest.raises(InvalidInput, match=f"needs the file {VMDK}"):
        import_metadata(path, "local:import")
