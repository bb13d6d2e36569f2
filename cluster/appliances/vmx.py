"""Reads an untrusted VMware `.vmx` file."""

from __future__ import annotations

import re
import uuid
from collections.abc import Mapping

from cluster.appliances.model import Appliance, SourceDisk, SourceNic, decoded, number_in
from cluster.errors import InvalidInput
from cluster.guests.properties import is_true

_PAIR = re.compile(r"""([\w.:-]+)\s*=\s*(?:"([^"]*)"|([^#"]*))""")
_DRIVE = re.compile(r"(scsi|sata|nvme|ide)([0-9]{1,2}):([0-9]{1,3})")
_BUS_ORDER = ("scsi", "nvme", "sata", "ide")


def read_vmx(data: bytes) -> Appliance:
    """Raises InvalidInput."""
    lines = filter(None, (_PAIR.match(line.strip()) for line in decoded(data).split("\n")))
    pairs = [(each[1].lower(), _unescaped(each[2] or each[3] or "").strip()) for each in lines]
    values = dict(pairs)
    if "memsize" not in values:
        raise InvalidInput("The file has no memSize. It is not a .vmx file, or the VM is encrypted.")
    present = [key.removesuffix(".present") for key in values if key.endswith(".present") and is_true(values[key])]
    present.sort(key=lambda name: (len(name), name))
    identity = re.sub(r"[ -]", "", values.get("uuid.bios", ""))
    appliance = Appliance(
        name=values.get("displayname", ""),
        cpus=number_in("numvcpus", values.get("numvcpus", "1")),
        cores_per_socket=number_in("cpuid.coresPerSocket", values.get("cpuid.corespersocket", "0")),
        memory_mib=number_in("memSize", values["memsize"]),
        uefi=values.get("firmware", "").lower() == "efi",
        secure_boot=is_true(values.get("uefi.secureboot.enabled")),
        tpm="vtpm" in present,
        os=values.get("guestos", ""),
        uuid=str(uuid.UUID(identity)) if re.fullmatch(r"[0-9a-fA-F]{32}", identity) else "",
        vmgenid=_generation_id(values),
        serial_ports=sum(each.startswith("serial") for each in present),
        nics=[_nic(values, each) for each in present if re.fullmatch(r"ethernet[0-9]+", each)],
        named_disks=[value for key, value in pairs if key.endswith(".filename") and value.lower().endswith(".vmdk")],
        skipped=[each for each in present if each.startswith(("floppy", "parallel", "sound", "pcipassthru"))],
    )
    for drive in filter(None, map(_DRIVE.fullmatch, present)):
        if is_true(values.get(f"{drive[1]}{drive[2]}.present"), True):
            _add_drive(appliance, values, drive)
    first = values.get("bios.hddorder", "").lower().partition(",")[0]
    appliance.disks.sort(key=lambda each: (_BUS_ORDER.index(each.bus), each.controller, each.unit))
    appliance.disks.sort(key=lambda each: f"{each.bus}{each.controller}:{each.unit}" != first)
    return appliance


def _add_drive(appliance: Appliance, values: Mapping[str, str], drive: re.Match[str]) -> None:
    """A disk on another datastore is expected beside the file, so no path leads elsewhere."""
    type_ = values.get(f"{drive[0]}.devicetype", "").lower()
    path = values.get(f"{drive[0]}.filename", "")
    file = re.split(r"[/\\]", path)[-1]
    if "cdrom" in type_:
        if not is_true(values.get(f"{drive[0]}.clientdevice")):  # that is a drive of VMware's remote console
            appliance.cdroms.append(file if file.lower().endswith(".iso") else "")
    elif file.lower().endswith(".vmdk"):
        model = values.get(f"{drive[1]}{drive[2]}.virtualdev", "").lower()
        appliance.disks.append(SourceDisk(drive[1], int(drive[2]), int(drive[3]), file, model=model, reference=path))
    else:
        appliance.skipped.append(drive[0])
        appliance.named_disks += [path] if path and not path.startswith("/vmfs/devices/cdrom/") else []


def _nic(values: Mapping[str, str], name: str) -> SourceNic:
    static, generated = values.get(f"{name}.address", ""), values.get(f"{name}.generatedaddress", "")
    mac = static if values.get(f"{name}.addresstype", "").lower() == "static" else generated or static
    return SourceNic(values.get(f"{name}.virtualdev", "").lower(), values.get(f"{name}.networkname", ""), mac.lower())


def _generation_id(values: Mapping[str, str]) -> str:
    halves = [values.get(key, "") for key in ("vm.genid", "vm.genidx")]
    if not all(re.fullmatch(r"-?[0-9]{1,20}", each) for each in halves):
        return ""
    return str(uuid.UUID(bytes_le=b"".join((int(each) % (1 << 64)).to_bytes(8, "little") for each in halves)))


def _unescaped(text: str) -> str:
    return re.sub(r"\|([0-7][0-9a-fA-F])", lambda found: chr(int(found[1], 16)), text)
