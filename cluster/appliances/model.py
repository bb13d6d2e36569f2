"""A VM as an OVF or VMX file describes it."""

from __future__ import annotations

import re
from collections.abc import Hashable
from dataclasses import dataclass, field

from cluster.errors import InvalidInput
from cluster.formats.text import read_text

DESCRIPTION_BYTES_MAX = 4 << 20


@dataclass(slots=True)
class SourceDisk:
    """`bus` is ide, sata, scsi, virtio or nvme, and `model` that of its controller. Without a `file` it starts empty.

    `reference` is its name in the description, which may state the file's size and that it is split into chunks.
    Once the disk is located, `parts` has the names of all its files by their identity."""

    bus: str
    controller: int
    unit: int
    file: str
    size: int = 0
    model: str = ""
    reference: str = ""
    stated_bytes: int = 0
    is_chunked: bool = False
    found_bytes: int = 0
    parts: dict[Hashable, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class SourceNic:
    model: str
    network: str
    mac: str


@dataclass(slots=True)
class Appliance:
    """`os` is VMware's or VirtualBox's name, and `os_id` the CIM number. `cdroms` has each drive's image, if any.
    `skipped` names the devices that are not imported. `named_disks` has the reference of every disk that the
    description mentions, attached or not."""

    name: str
    cpus: int = 1
    cores_per_socket: int = 0
    memory_mib: int = 0
    q35: bool = False
    uefi: bool = False
    secure_boot: bool = False
    tpm: bool = False
    os: str = ""
    os_id: int = 0
    uuid: str = ""
    vmgenid: str = ""
    configuration: str = ""
    has_properties: bool = False
    serial_ports: int = 0
    disks: list[SourceDisk] = field(default_factory=list)
    named_disks: list[str] = field(default_factory=list)
    cdroms: list[str] = field(default_factory=list)
    nics: list[SourceNic] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)


def decoded(data: bytes) -> str:
    """Editors change the encoding without changing its declaration, so that counts only if the text is not Unicode."""
    if len(data) > DESCRIPTION_BYTES_MAX:
        raise InvalidInput(f"The description of the VM is larger than {DESCRIPTION_BYTES_MAX >> 20} MiB.")
    declared = re.search(rb'(?i)encoding ?= ?"(windows-125[0-8]|iso-8859-[1-9]|gbk|big5|shift_jis)"', data[:200])
    return read_text(data, declared[1].decode() if declared else "cp1252").text


def number_in(name: str, text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,19}", text.strip()):
        raise InvalidInput(f"{name} in the description of the VM is not a whole number: {text[:40]!r}")
    return int(text)
