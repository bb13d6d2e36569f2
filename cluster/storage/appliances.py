"""Reads an untrusted OVA, OVF or VMX file, and finds its disks in the archive or beside the file. Blocking."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path
from typing import Any

from cluster.appliances.metadata import to_metadata
from cluster.appliances.model import DESCRIPTION_BYTES_MAX
from cluster.appliances.ovf import read_ovf
from cluster.appliances.vmx import read_vmx
from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.storage import detection, names
from cluster.storage.headers import SECTOR, read_head
from cluster.storage.ova import Ova


def import_metadata(path: Path, prefix: str) -> dict[str, Any]:
    """`prefix` stands for the file's directory in the names of the disks. Raises InvalidInput."""
    if not names.is_appliance(path.name) or not path.is_file():
        raise InvalidInput(f"{path.name} is not an .ova, .ovf or .vmx file.")
    with path.open("rb") as file:
        if path.suffix.lower() == ".ova":
            archive = Ova(path.name, file)
            appliance, locate = read_ovf(archive.description()), partial(_inside, archive, path.name)
        else:
            read = read_vmx if path.suffix.lower() == ".vmx" else read_ovf
            appliance, locate = read(file.read(DESCRIPTION_BYTES_MAX + 1)), partial(_beside, path)
        for disk in appliance.disks:
            if disk.file:
                name, start = locate(disk.file)
                disk.file, disk.size = f"{prefix}/{name}", _size(disk.file, start) or disk.size
    return to_metadata(appliance) | {"source": f"{prefix}/{path.name}"}


def _inside(archive: Ova, name: str, file: str) -> tuple[str, bytes]:
    return f"{name}/{names.safe_name(file)}", archive.start(archive.parts(file)[0], detection.START_BYTES)


def _beside(path: Path, file: str) -> tuple[str, bytes]:
    """An upload may have renamed it."""
    for name in (file, names.safe_name(file), *names.stored_names("import", names.safe_name(file))):
        if "," not in name and os.path.isfile(disk := path.parent / name) and not disk.is_symlink():
            with disk.open("rb") as opened:
                return name, opened.read(detection.START_BYTES)
    raise InvalidInput(
        Message(
            "{name} needs the file {file} in the same directory. Copy or upload it too.",
            name=path.name,
            file=file.replace(",", "_"),
        )
    )


def _size(name: str, start: bytes) -> int:
    """Of a VMDK, whose snapshots are refused here already; otherwise 0."""
    if detection.is_descriptor(start):
        return sum(each.sectors for each in detection.extents_of(name, start)) * SECTOR
    if not start.startswith(b"KDMV"):
        return 0
    detection.check_standalone(name, "vmdk", start)
    return head.size if (head := read_head("vmdk", start)) else 0
