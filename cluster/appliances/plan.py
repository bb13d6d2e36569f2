"""The settings that create a VM from `import-metadata` and the user's choices. The web UI and `qm` share it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from cluster.errors import InvalidInput
from cluster.message import Message, joined

COMPATIBLE, VIRTIO, ORIGINAL = HARDWARE = ("compatible", "virtio", "original")
SLOTS = {"ide": 4, "sata": 6, "scsi": 31, "virtio": 16}
_SATA_PORTS = SLOTS["sata"]
_WARNINGS = {
    "disk-ignored": Message("A disk is not imported:"),
    "disk-relocated": Message("A file of the same name beside the .vmx file is used. Check that it is a copy of:"),
    "disk-size-differs": Message(
        "A file's size differs from the OVF file. Check that it is complete and from this VM:"
    ),
    "efi-state-lost": Message(
        "The UEFI boot entries are not imported. If the VM does not boot, add one in its firmware."
    ),
    "ovmf-with-lsi-unsupported": Message("UEFI cannot boot from the original LSI controller."),
    "tpm-state-lost": Message("The VM gets a new TPM. Have the BitLocker recovery key ready."),
    "properties-ignored": Message("The OVF properties, such as addresses and passwords, are not passed to the guest."),
    "default-configuration": Message("The default configuration is used:"),
    "nvme-unsupported": Message("NVMe disks move to another bus."),
    "serial-port-socket-only": Message("A serial port becomes a console:"),
    "cdrom-image-ignored": Message("A CD/DVD image is not imported:"),
    "device-ignored": Message("A device is not imported:"),
}

Metadata = Mapping[str, Any]


def differences(metadata: Metadata) -> list[str]:
    found = (
        (_WARNINGS.get(each["type"], each["type"]), each.get("value") or each.get("key"))
        for each in metadata["warnings"]
    )
    return list(dict.fromkeys(joined([text, subject]) if text.endswith(":") else text for text, subject in found))


def replaced_disks(metadata: Metadata, settings: Mapping[str, str]) -> list[str]:
    """A warning for each disk whose place the user's own settings have taken."""
    kept = (value for key, value in settings.items() if key != "ide2" or "cdrom" not in settings)
    options = {each for value in kept for each in value.split(",")}
    sources = (disk["volid"] for key, disk in metadata["disks"].items() if key != "efidisk0")
    return [joined([_WARNINGS["disk-ignored"], each]) for each in sources if f"import-from={each}" not in options]


def no_slot(disk: str) -> InvalidInput:
    return InvalidInput(f"The VM has more than {SLOTS['scsi']} SCSI disks, so {disk[-255:]} cannot be attached.")


def disk_sizes(metadata: Metadata) -> dict[str, int]:
    """In bytes, and in the boot order."""
    keys = filter(None, metadata["create-args"].get("boot", "").removeprefix("order=").split(";"))
    return {
        key: metadata["disks"][key]["size"] if key in metadata["disks"] else metadata["empty-disks"][key]
        for key in keys
    }


def import_settings(
    metadata: Metadata,
    hardware: str,
    storages: Mapping[str, str],
    formats: Mapping[str, str],
    networks: Mapping[str, str],
    *,
    unique: bool = False,
) -> dict[str, str]:
    """`storages` is by disk, with "" for the default, and `formats` by storage. `networks` has the options of each NIC
    to create. With `unique`, the VM gets new MAC addresses and IDs."""
    values = {key: str(value) for key, value in metadata["create-args"].items()}
    for key in ("smbios1", "vmgenid") if unique else ():
        values.pop(key, None)
    order = []
    for number, (key, size) in enumerate(disk_sizes(metadata).items()):
        storage = storages.get(key) or storages[""]
        content = (
            f"0,import-from={metadata['disks'][key]['volid']}"
            if key in metadata["disks"]
            else f"{size / 2**30:.30f}".rstrip("0").rstrip(".")
        )
        order.append(_disk_key(key, number, hardware))
        if order[-1].startswith("scsi") and int(order[-1].removeprefix("scsi")) >= SLOTS["scsi"]:
            raise no_slot(metadata["disks"].get(key, {}).get("volid", key))
        values[order[-1]] = f"{storage}:{content}" + (f",format={formats[storage]}" if formats.get(storage) else "")
    if order:
        values["boot"] = f"order={';'.join(order)}"
    if hardware != ORIGINAL:
        values["scsihw"] = "virtio-scsi-single"
    if "efidisk0" in metadata["disks"]:
        values["efidisk0"] = f"{storages['']}:1,efitype=4m,pre-enrolled-keys={metadata['secure-boot']}"
    if metadata["tpm"]:
        values["tpmstate0"] = f"{storages['']}:1,version=v2.0"
    for key, options in networks.items():
        nic = metadata["net"][key]
        is_kept = hardware == ORIGINAL or (hardware == COMPATIBLE and nic["model"] in ("e1000e", "pcnet"))
        model = nic["model"] if is_kept else "virtio" if hardware == VIRTIO else "e1000"
        address = f"={nic['macaddr']}" if "macaddr" in nic and not unique else ""
        values[key] = ",".join(filter(None, [model + address, options]))
    return values


def _disk_key(key: str, number: int, hardware: str) -> str:
    """A system on an IDE disk may be too old for SATA."""
    if hardware == ORIGINAL or (hardware == COMPATIBLE and key.startswith("ide")):
        return key
    if hardware == VIRTIO:
        return f"scsi{number}"
    return f"sata{number}" if number < _SATA_PORTS else f"scsi{number - _SATA_PORTS}"
