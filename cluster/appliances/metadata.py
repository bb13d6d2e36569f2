"""Turns an appliance into the response of `import-metadata`: settings, disks, NICs, and what will differ."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any

from cluster.appliances.accounting import disk_warnings
from cluster.appliances.model import Appliance, SourceDisk, SourceNic
from cluster.appliances.plan import SLOTS, no_slot
from cluster.errors import InvalidInput
from cluster.message import Message

_NICS_MAX, _SERIAL_PORTS_MAX, _WARNINGS_MAX = 32, 4, 100
_NIC_MODELS = {"vlance": "pcnet", "pcnet32": "pcnet", "virtio-net": "virtio"} | {
    name: name for name in ("e1000", "e1000e", "rtl8139", "vmxnet3", "virtio")
}
_CONTROLLERS = {"pvscsi": "pvscsi", "virtualscsi": "pvscsi", "virtioscsi": "virtio-scsi-pci"}
_ARM = re.compile(r"^arm[-_]|_arm(32|64)$", re.IGNORECASE)  # in VMware's and VirtualBox's names of systems
# Each type with a pattern for its names, and CIM's numbers for it. The first match counts.
_SYSTEMS = (
    ("win11", r"windows(1[1-9]|2019srvnext|202)", ()),
    ("win10", r"windows(9|10|201[69])", (117, 120, 121, 122)),
    ("win8", r"windows(8|2012)", (113, 114, 115, 116)),
    ("win7", r"windows7", (103, 105)),
    ("w2k8", r"(win)?longhorn|windows2008", (76, 77)),
    ("wvista", r"win(dows)?vista", (73, 74)),
    ("w2k3", r"winnet|windows2003", (69, 70)),
    ("wxp", r"win(dows)?xp", (67, 71, 72)),
    ("w2k", r"win(dows)?2000", (58,)),
    ("solaris", r"(open)?solaris", (29, 81)),
    ("l24", r"other24x|linux24", (97, 98)),
    (
        "l26",
        r".*(linux|ubuntu|debian|rhel|redhat|centos|fedora|sles|suse|oracle|photon|coreos)",
        (36, 79, 80, *range(82, 86), *range(88, 97), 99, 100, 101, *range(106, 110)),
    ),
)


def to_metadata(appliance: Appliance) -> dict[str, Any]:
    """Raises InvalidInput."""
    if _ARM.search(appliance.os):
        raise InvalidInput(Message("The VM is for ARM processors. Only x86-64 VMs can be imported."))
    if len(appliance.nics) > _NICS_MAX:
        raise InvalidInput(f"The VM has more than {_NICS_MAX} network devices.")
    placed = _placed(appliance.disks)
    disks: dict[str, Any] = {key: {"volid": each.file, "size": each.size} for key, each in placed.items() if each.file}
    settings = _settings(appliance, placed)
    return {
        "type": "vm",
        "create-args": settings,
        "disks": disks | ({"efidisk0": 1} if appliance.uefi else {}),
        "empty-disks": {key: each.size for key, each in placed.items() if not each.file},
        "net": {f"net{number}": _nic(each) for number, each in enumerate(appliance.nics)},
        "secure-boot": int(appliance.uefi and appliance.secure_boot),
        "tpm": int(appliance.tpm),
        "warnings": [*disk_warnings(appliance), *islice(_warnings(appliance, placed, settings), _WARNINGS_MAX)],
    }


def _placed(disks: list[SourceDisk]) -> dict[str, SourceDisk]:
    placed: dict[str, SourceDisk] = {}
    for disk in disks:
        keys = (f"{bus}{number}" for bus in (disk.bus, "scsi") for number in range(SLOTS.get(bus, 0)))
        if (key := next((each for each in keys if each not in placed), None)) is None:
            raise no_slot(disk.reference)
        placed[key] = disk
    return placed


def _settings(appliance: Appliance, disks: Mapping[str, SourceDisk]) -> dict[str, str | int]:
    cpus, cores = max(appliance.cpus, 1), appliance.cores_per_socket
    cores = cores if cores and not cpus % cores else cpus
    scsi = next((each for key, each in disks.items() if key.startswith("scsi")), None)
    free = (key for key in ("ide2", "ide3", "ide1", "ide0") if key not in disks)
    settings: dict[str, str | int] = {
        "name": _host_name(appliance.name),
        "ostype": _os_type(appliance),
        "cores": cores,
        "sockets": cpus // cores,
        "memory": appliance.memory_mib,
        "bios": "ovmf" if appliance.uefi else "",
        "machine": "q35" if appliance.q35 or (appliance.uefi and appliance.secure_boot) else "",
        "scsihw": _CONTROLLERS.get(scsi.model, "pvscsi" if scsi.bus == "nvme" else "lsi") if scsi else "",
        "smbios1": appliance.uuid and f"uuid={appliance.uuid}",
        "vmgenid": appliance.vmgenid,
        "boot": f"order={';'.join(disks)}" if disks else "",
        **dict.fromkeys(islice(free, len(appliance.cdroms)), "none,media=cdrom"),
        **{f"serial{number}": "socket" for number in range(min(appliance.serial_ports, _SERIAL_PORTS_MAX))},
    }
    return {key: value for key, value in settings.items() if value}


def _host_name(name: str) -> str:
    plain = re.sub(r"[^A-Za-z0-9.-]", "", re.sub(r"\s+", "-", unicodedata.normalize("NFKD", name)))[:63]
    return ".".join(filter(None, (label.strip("-") for label in plain.split("."))))


def _os_type(appliance: Appliance) -> str:
    by_name = (type_ for type_, pattern, _ in _SYSTEMS if re.match(pattern, appliance.os[:80].lower()))
    return next(by_name, "") or next((type_ for type_, _, ids in _SYSTEMS if appliance.os_id in ids), "other")


def _nic(nic: SourceNic) -> dict[str, str]:
    digits = re.sub(r"[:-]", "", nic.mac).upper()
    mac = ":".join(re.findall("..", digits)) if re.fullmatch(r"[0-9A-F]{12}", digits) else ""
    row = {"model": _NIC_MODELS.get(nic.model, "e1000"), "macaddr": mac, "network": nic.network[:80]}
    return {name: value for name, value in row.items() if value}


def _warnings(
    appliance: Appliance, disks: Mapping[str, SourceDisk], settings: Mapping[str, str | int]
) -> Iterator[dict[str, str]]:
    if appliance.uefi:
        yield {"type": "efi-state-lost", "key": "bios", "value": "ovmf"}
        if settings.get("scsihw") == "lsi":
            yield {"type": "ovmf-with-lsi-unsupported", "key": "scsihw", "value": "lsi"}
    if appliance.tpm:
        yield {"type": "tpm-state-lost"}
    if appliance.has_properties:
        yield {"type": "properties-ignored"}
    if appliance.configuration:
        yield {"type": "default-configuration", "value": appliance.configuration[:80]}
    yield from ({"type": "nvme-unsupported", "key": key} for key, disk in disks.items() if disk.bus == "nvme")
    yield from ({"type": "serial-port-socket-only", "key": key} for key in settings if key.startswith("serial"))
    yield from ({"type": "cdrom-image-ignored", "value": each[:80]} for each in appliance.cdroms if each)
    yield from ({"type": "device-ignored", "value": each[:80]} for each in appliance.skipped)
