"""Descriptions from VMware and VirtualBox, and a real VMA backup. The cases are not part of the project."""

import gzip
import hashlib
import json
from dataclasses import asdict

import pytest

from cluster.appliances import plan
from cluster.appliances.metadata import to_metadata
from cluster.appliances.ovf import read_ovf
from cluster.appliances.vmx import read_vmx
from cluster.backup.archives import vma, vma_files
from cluster.errors import InvalidInput
from cluster.guests import creation
from cluster.guests.keys import Kind
from tests.peers import peer_data

CASES = [case for kind in ("ovf", "vmx") for case in json.loads(peer_data(f"import/{kind}.json").read_text())]
# By file and field, why Quire differs.
DIFFERENCES = {
    ("ovf/pve-Win10-Liz.ovf", "pve.ostype"): "VMware's name says Windows 10; Proxmox VE reads only the CIM number",
    ("ovf/pve-Win10-Liz_no_default_ns.ovf", "pve.ostype"): "the same",
    ("vmx/v2v-2.vmx", "cdroms"): "the file has a SATA CD drive, which virt-v2v leaves out",
    ("vmx/v2v-7.vmx", "cdroms"): "the same",
    ("vmx/v2v-5.vmx", "networks"): "the NIC names no network, and virt-v2v makes one up",
    ("vmx/libvirt-ws-in-the-wild-1.vmx", "uuid"): "the file has none; libvirt prints zeros, and Quire generates one",
}
SPELLINGS = {"pvscsi": "vmpvscsi", "virtualscsi": "VirtualSCSI", "ich6": "ICH6", "ahci": "AHCI"}


def facts(appliance):
    disks = [
        asdict(each) | {"file": each.file or None, "bytes": each.size, "model": SPELLINGS.get(each.model, each.model)}
        for each in appliance.disks
    ]
    return asdict(appliance) | {
        "firmware": "uefi" if appliance.uefi else "bios",
        "disks": disks,
        "cdroms": len(appliance.cdroms),
        "networks": list(map(asdict, appliance.nics)),
    }


def agrees(ours, theirs):
    """Compression is detected from a disk's content, so the reader does not record it."""
    if not isinstance(theirs, list):
        return ours == theirs
    pairs = zip(ours, theirs, strict=False)
    return len(ours) == len(theirs) and all(a[key] == b[key] for a, b in pairs for key in b.keys() - {"compression"})


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["file"])
def test_a_description_is_read_and_gives_valid_settings(case):
    read, data = (
        read_ovf if case["file"].endswith("ovf") else read_vmx,
        peer_data(f"import/{case['file']}").read_bytes(),
    )
    if "machines" in case["expect"]:
        with pytest.raises(InvalidInput, match="Export each VM separately"):
            read(data)
        return
    ours, metadata = facts(appliance := read(data)), to_metadata(appliance)
    ours |= {f"pve.{key}": value for key, value in metadata["create-args"].items()}
    ours |= {f"pve.{key}": disk["volid"] for key, disk in metadata["disks"].items() if key != "efidisk0"}
    ours |= {f"pve.{key}": nic["model"] for key, nic in metadata["net"].items()}
    theirs = case["expect"] | {f"pve.{key}": value for key, value in case.get("proxmox", {}).items()}
    differing = {key: (ours[key], value) for key, value in theirs.items() if not agrees(ours[key], value)}
    assert differing.keys() == {key for file, key in DIFFERENCES if file == case["file"]}, str(differing)
    for disk in appliance.disks:
        disk.file = disk.file and f"local:import/{disk.file}"
    for hardware in plan.HARDWARE:
        networks = dict.fromkeys(metadata["net"], "bridge=vmbr0")
        settings = plan.import_settings(to_metadata(appliance), hardware, {"": "fast"}, {}, networks)
        checked = creation.checked(Kind.MACHINE, settings)
        assert sum(value.startswith("fast:") for key, value in checked.items() if key[:3] not in "efi tpm") == len(
            appliance.disks
        )


def test_the_beginning_of_a_real_backup_is_read_and_called_truncated():
    path, disk = peer_data("storage/real-beginning.vma.gz"), bytearray(8 << 20)
    assert vma_files.settings(path)["sizes"] == {"scsi0": 10 << 30}
    with gzip.open(path) as stream, pytest.raises(InvalidInput, match="163724 clusters are missing"):
        for _, offset, data in vma.read_data(stream, vma.read_header(stream)):
            disk[offset : offset + len(data)] = data
    assert hashlib.sha256(disk[: 1 << 16]).hexdigest().startswith("cf4adcf1933a8c9a")
    assert hashlib.sha256(disk[16 << 16 : 23 << 16]).hexdigest().startswith("8c989a3aa590795f")
