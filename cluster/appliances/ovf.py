"""Reads an untrusted OVF description. Exporters disagree on namespaces, so only local names count."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Iterator
from urllib.parse import unquote
from xml.etree import ElementTree as ET
from xml.parsers import expat

from cluster.appliances.model import Appliance, SourceDisk, SourceNic, decoded, number_in
from cluster.appliances.vendors import add_platform
from cluster.errors import InvalidInput
from cluster.guests.properties import is_true

DEPTH_MAX, ELEMENTS_MAX = 32, 50_000
# CIM's resource types
_CPU, _MEMORY, _NIC, _SERIAL, _CDROMS, _DISKS = "3", "4", "10", "21", ("15", "16"), ("17", "19", "31")
_XEN_DISK = "19"
_BUSES = {"5": "ide", "6": "scsi", "20": "sata"}
_SKIPPED = {"14": "floppy", "22": "parallel", "35": "sound"}
_ITEMS = ("Item", "StorageItem", "EthernetPortItem")
_DISK_FILE = re.compile(r"\.(vmdk|a?vhdx?|vdi|qcow2?|img|raw)(\.gz)?\Z", re.IGNORECASE)
_UNITS = re.compile(r"(?:bytes?|([kmgt])(?:i?b|[a-z]{3}bytes?))((?:\*[0-9]{1,13}(?:\^[0-9]{1,2})?){0,4})")
_OVIRT_NICS = {"0": "virtio", "1": "rtl8139", "2": "e1000", "3": "virtio", "6": "e1000e"}
_OVIRT_BUSES = {"IDE": ("ide", ""), "VirtIO": ("virtio", ""), "VirtIO_SCSI": ("scsi", "virtioscsi")}

Item = defaultdict[str, str]


def read_ovf(data: bytes) -> Appliance:
    """Raises InvalidInput."""
    root = _parse(decoded(data))
    systems = list(root.iter("VirtualSystem"))
    if not systems and any(each.get("type", "").endswith("VirtualSystem_Type") for each in root.iter("Content")):
        raise InvalidInput(
            "OVF 0.9 is not supported. Export the VM as an OVA of version 1.0 or later, or import its disks separately."
        )
    if len(systems) != 1:
        raise InvalidInput(f"The OVF file describes {len(systems)} VMs. Export each VM separately.")
    system, options = systems[0], root.findall("DeploymentOptionSection/Configuration")
    chosen = next((each.get("id", "") for each in sorted(options, key=lambda one: not is_true(one.get("default")))), "")
    hardware, guest = _first(system, "VirtualHardwareSection"), _first(system, "OperatingSystemSection")
    items = [_item(each) for each in hardware if each.tag in _ITEMS and _applies(each, chosen)]
    appliance = Appliance(
        name=system.findtext("Name", "").strip() or system.get("id", ""),
        os=guest.get("osType") or guest.findtext("OSType") or "",
        os_id=_hint(guest.get("id", "")),
        configuration=chosen,
        has_properties=system.find("ProductSection/Property") is not None,
        disks=list(_disks(root, items, chosen)),
        named_disks=list(_named_disks(root)),
    )
    add_platform(appliance, system, hardware)
    adapters = system.iterfind("Machine//Adapter[@enabled='true']")  # VirtualBox keeps the MAC addresses here
    for item in items:
        if item["ResourceType"] == _NIC:
            model = item["ResourceSubType"].lower()
            mac = item["MACAddress"] or item["Address"] or next(adapters, ET.Element("")).get("MACAddress", "")
            appliance.nics.append(SourceNic(_OVIRT_NICS.get(model, model), item["Connection"], mac))
        else:
            _add_device(appliance, item)
    return appliance


def _add_device(appliance: Appliance, item: Item) -> None:
    type_, model = item["ResourceType"], item["ResourceSubType"].lower()
    if type_ == _CPU:
        sockets = _hint(item["num_of_sockets"])
        of_topology = sockets * _hint(item["cpu_per_socket"]) * (_hint(item["threads_per_cpu"]) or 1)  # oVirt's
        appliance.cpus = number_in("The number of CPUs", item["VirtualQuantity"] or str(of_topology or ""))
        appliance.cores_per_socket = appliance.cpus // sockets if sockets else _hint(item["CoresPerSocket"])
    elif type_ == _MEMORY:
        size = number_in("The memory", item["VirtualQuantity"]) * _unit(item["AllocationUnits"] or "MB")
        appliance.memory_mib = size >> 20
    elif type_ in _CDROMS:
        appliance.cdroms.append(item["HostResource"])
    elif type_ == _SERIAL:
        appliance.serial_ports += 1
    elif model == "vmware.vtpm" or item["Device"] == "tpm":
        appliance.tpm = True
    elif type_ in _SKIPPED or model.startswith(("vmware.soundcard", "vmware.pcipassthrough")):
        appliance.skipped.append(_SKIPPED.get(type_) or model.split(".")[1])


def _named_disks(root: ET.Element) -> Iterator[str]:
    disks, files = list(root.iter("Disk")), list(root.iter("File"))
    used, defined = {each.get("fileRef") for each in disks}, {each.get("id") for each in files}
    for file in files:
        if file.get("id") in used or _DISK_FILE.search(file.get("href", "")):
            yield _reference(file)
    yield from (each.get("diskId", "") for each in disks if each.get("fileRef") not in defined)
    exported = {each.get("uuid") for each in disks}  # VirtualBox also lists the disks that it did not export
    images = (each.get("uuid", "").strip("{}") for each in root.iterfind(".//AttachedDevice[@type='HardDisk']/Image"))
    yield from (each for each in images if each not in exported)


def _disks(root: ET.Element, items: list[Item], chosen: str) -> Iterator[SourceDisk]:
    files = {each.get("id"): each for each in root.iterfind("References/File") if each.get("href")}
    disks = {each.get("diskId"): each for each in root.iterfind("DiskSection/Disk")}
    controllers = {each["InstanceID"]: each for each in items if each["ResourceType"] in _BUSES}
    properties = {
        f"${{{each.get('key')}}}": next((one for one in each.iterfind("Value") if _applies(one, chosen)), each)
        for each in root.iter("Property")
    }
    for item in _in_boot_order(root, _by_unit([each for each in items if each["ResourceType"] in _DISKS])):
        disk = disks.get(_disk_id(item))
        if disk is None and not item["HostResource"] and item["VirtualQuantity"]:
            disk = ET.Element("", capacity=item["VirtualQuantity"], capacityAllocationUnits=item["AllocationUnits"])
        if disk is None or (disk.get("fileRef") and disk.get("fileRef") not in files):
            raise InvalidInput(f"The OVF file does not define the disk {item['HostResource'][:80]!r}.")
        if disk.get("parentRef"):
            raise InvalidInput("The OVF file has a disk with a parent. Merge the snapshots and export the VM again.")
        capacity, parent = disk.get("capacity", "0"), controllers.get(item["Parent"], Item(str))
        capacity = properties[capacity].get("value", "") if capacity in properties else capacity
        model = parent["ResourceSubType"].lower()
        bus = "nvme" if "nvme" in model else _BUSES.get(parent["ResourceType"], "sata")
        bus, model = _OVIRT_BUSES.get(disk.get("disk-interface", ""), (bus, model))
        file = files[disk.get("fileRef")] if disk.get("fileRef") else ET.Element("")
        # XenCenter states the space that the disk took on its storage, not the size of the file.
        size = "" if item["ResourceType"] == _XEN_DISK else file.get("size", "")
        yield SourceDisk(
            bus=bus,
            controller=_hint(parent["Address"]),
            unit=_hint(item["AddressOnParent"]),
            file=_file_name(file) if disk.get("fileRef") else "",
            size=number_in("A disk's capacity", capacity) * _unit(disk.get("capacityAllocationUnits") or "byte"),
            model=model,
            reference=_reference(file) or disk.get("diskId", ""),
            stated_bytes=_hint(size),
            is_chunked="chunkSize" in file.attrib,
        )


def _by_unit(items: list[Item]) -> list[Item]:
    """The disks of a controller exchange places only with each other."""
    of_controller = defaultdict[str, list[Item]](list)
    for item in sorted(items, key=lambda each: _hint(each["AddressOnParent"])):
        of_controller[item["Parent"]].append(item)
    return [of_controller[item["Parent"]].pop(0) for item in items]


def _in_boot_order(root: ET.Element, items: list[Item]) -> list[Item]:
    """vSphere lists the boot devices. XenCenter and oVirt mark the boot disk."""
    listed = {each.get("instanceId"): rank for rank, each in enumerate(root.iter("BootOrderSection"))}
    marked = {each.get("diskId") for each in root.iter("Disk") if is_true(each.get("isBootable", each.get("boot")))}
    return sorted(items, key=lambda each: (listed.get(each["InstanceID"], math.inf), _disk_id(each) not in marked))


def _hint(text: str) -> int:
    """A number that the import can do without; 0 if it is invalid."""
    return int(text) if re.fullmatch(r"[0-9]{1,19}", text.strip()) else 0


def _disk_id(item: Item) -> str:
    return item["HostResource"].rpartition("/")[2] or item["InstanceID"]


def _reference(file: ET.Element) -> str:
    return unquote(file.get("href", "")).removeprefix("./")


def _file_name(file: ET.Element) -> str:
    name = _reference(file)
    if not re.fullmatch(r"[^/\\\x00-\x1f]{1,255}", name) or name in (".", ".."):
        raise InvalidInput(f"The OVF file refers to {name[:80]!r}, which is not a file beside it.")
    return name


def _unit(text: str) -> int:
    if found := _UNITS.fullmatch("".join(text.lower().split())):
        factors = (each.partition("^") for each in found[2].split("*")[1:])
        size: int = math.prod(int(base) ** int(power or 1) for base, _, power in factors)
        if 0 < size < 1 << 64:
            return size << 10 * " kmgt".index(found[1] or " ")
    raise InvalidInput(f"The OVF file uses the unknown unit {text[:40]!r}.")


def _applies(element: ET.Element, chosen: str) -> bool:
    listed = element.get("configuration", "").split()
    return (not listed or chosen in listed) and element.get("bound", "normal") == "normal"


def _item(element: ET.Element) -> Item:
    return Item(str, {each.tag: (each.text or "").strip() for each in element})


def _first(parent: ET.Element, path: str) -> ET.Element:
    return next(parent.iterfind(path), ET.Element(""))


def _parse(text: str) -> ET.Element:
    builder, parser, depth, count = ET.TreeBuilder(), expat.ParserCreate(), 0, 0

    def start(tag: str, attributes: dict[str, str]) -> None:
        nonlocal depth, count
        depth, count = depth + 1, count + 1
        if depth > DEPTH_MAX or count > ELEMENTS_MAX:
            raise InvalidInput(f"The OVF file has more than {DEPTH_MAX} levels or {ELEMENTS_MAX} elements.")
        attributes.pop("ovirt:id", None)  # it would replace the CIM number in ovf:id
        builder.start(tag.rpartition(":")[2], {name.rpartition(":")[2]: value for name, value in attributes.items()})

    def end(tag: str) -> None:
        nonlocal depth
        depth -= 1
        builder.end(tag.rpartition(":")[2])

    def refuse_doctype(*_: object) -> None:
        raise InvalidInput("The OVF file has a DOCTYPE, which is not allowed because it can define entities.")

    parser.StartElementHandler, parser.EndElementHandler = start, end
    parser.CharacterDataHandler, parser.StartDoctypeDeclHandler = builder.data, refuse_doctype
    try:
        parser.Parse(text.strip(), True)
    except expat.ExpatError as error:
        raise InvalidInput(f"The OVF file is not valid XML: {error}.") from None
    return builder.close()
