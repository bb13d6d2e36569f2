"""Detect the format of an untrusted file from its content, and refuse what is not a self-contained disk image. Pure.

These checks produce clear errors. The security boundary is the sandbox in `untrusted.py`.
"""

from __future__ import annotations

import re
import struct
from dataclasses import dataclass

from cluster.errors import InvalidInput
from cluster.storage.headers import SECTOR, read_head

START_BYTES = 256 << 10  # holds any VMDK descriptor
EXTENTS_MAX = 512
DESCRIPTOR = "vmdk-descriptor"

_COMPRESSIONS = {
    "xz": re.compile(rb"\xfd7zXZ\0"),
    "gz": re.compile(rb"\x1f\x8b\x08"),
    "zst": re.compile(rb"\x28\xb5\x2f\xfd|\x50\x2a\x4d\x18"),  # pzstd starts with a skippable frame
    "bz2": re.compile(rb"BZh[1-9]1AY&SY"),
}
_EXTRACT, _CONVERT = "Extract the disk image from it and import that.", "Convert it to qcow2 or raw first."
_SNAPSHOT = "Merge its snapshots, or convert it to a standalone image, and import the result."
_TEXT = rb"(?:\xef\xbb\xbf)?\s*"
_NOT_IMAGES = (
    (rb"(?i)[^\0]{1,96}\.ovf\0.*ustar", "an OVA archive", "Use Import VM, or qm importovf."),
    (rb".{257}ustar[\0 ]", "a tar archive", _EXTRACT),
    (rb"PK\x03\x04", "a ZIP archive", _EXTRACT),
    (rb"7z\xbc\xaf\x27\x1c", "a 7z archive", _EXTRACT),
    (rb"Rar!\x1a\x07", "a RAR archive", _EXTRACT),
    (rb"\x89LZO\0", "an LZO file", _EXTRACT),
    (rb"\x04\x22\x4d\x18", "an LZ4 file", _EXTRACT),
    (rb"VMA\0", "a VMA backup", "Restore it with qmrestore."),
    (rb"QFI\xfb\0\0\0\x01", "a qcow version 1 image", _CONVERT),
    (rb"QED\0", "a QED image", _CONVERT),
    (rb"WithoutFreeSpace|WithouFreSpacExt", "a Parallels image", _CONVERT),
    (rb"COWD|\xbe\xba\xfe\xca\0\0\0\0", "a VMware snapshot", _SNAPSHOT),
    (rb"(?i)" + _TEXT + rb"<(?:!doctype html|html)", "a web page", "Check the download URL."),
    (_TEXT + rb"<(?:\?xml|(?:ovf:)?Envelope)", "an OVF or XML file", "Import the disk image that it describes."),
    (rb"\Z", "an empty file", "Copy or download it again."),
)
_FORMAT_BY_NAME = re.compile(r"\.(qcow2|vmdk|vdi|vhdx?|ova)(?:\.(?:xz|gz|zst|bz2))?\Z", re.IGNORECASE)
_FLAT_FILE = re.compile(r".+-(?:flat|f[0-9]{3,4})\.vmdk(?:\.(?:xz|gz|zst|bz2))?", re.IGNORECASE)
_EXTENT_FILE = re.compile(r"[^/\\\x00-\x1f]+-(?:flat|[fs][0-9]{3,4})\.vmdk", re.IGNORECASE)
_EXTENT = re.compile(r'(?:RW|RDONLY)\s+([0-9]{1,15})\s+(FLAT|VMFS|SPARSE)\s+"([^"]+)"(?:\s+([0-9]{1,15}))?\s*(?:#.*)?')
_DESCRIPTOR = re.compile(_TEXT + rb"# Disk DescriptorFile|[^\0]*^createType\s*=", re.MULTILINE | re.IGNORECASE)
_HAS_PARENT = re.compile(rb"parentFileNameHint|parentCID\s*=\s*(?![fF]{8})\w")
_VDI_MAGIC, _VDI_STANDALONE, _VHD_DIFFERENCING = b"\x7f\x10\xda\xbe", (1, 2), 4
_VMDK_DESCRIPTOR_PLACE = struct.Struct("<28xQQ")


@dataclass(frozen=True, slots=True)
class Extent:
    """A part of a VMDK disk, in a file beside the descriptor. `sectors` and `offset` count sectors."""

    file: str
    sectors: int
    offset: int
    is_sparse: bool


def compression_of(start: bytes) -> str:
    """xz, gz, zst or bz2; empty for an uncompressed file."""
    return next((name for name, magic in _COMPRESSIONS.items() if magic.match(start)), "")


def format_of(name: str, start: bytes, end: bytes) -> str:
    """QEMU's name for the format, or DESCRIPTOR. Raises InvalidInput.

    `start` is the first START_BYTES of the uncompressed file and `end` its last sector.
    """
    if _FLAT_FILE.fullmatch(name) and start:
        return "raw"
    refuse_non_image(name, start)
    if is_descriptor(start):
        extents_of(name, start)
        return DESCRIPTOR
    format = _image_format(start, end)
    if format == "raw" and (claimed := _FORMAT_BY_NAME.search(name)):
        raise _refused(name, f"is not a valid {claimed[1].lower()} image. If it is a raw image, rename it to .raw.")
    check_standalone(name, format, start)
    return format


def refuse_non_image(name: str, start: bytes) -> None:
    """Raises InvalidInput naming the kind of file."""
    if compression_of(start):
        raise _refused(name, "is compressed more than once. Decompress it first.")
    for magic, kind, fix in _NOT_IMAGES:
        if re.match(magic, start[:SECTOR], re.DOTALL):
            raise _refused(name, f"is {kind}, which cannot be imported as a disk. {fix}")


def check_standalone(name: str, format: str, start: bytes) -> None:
    """Raises InvalidInput unless the file is an image of this format that refers to no other file."""
    needs_other_file = False
    if format in ("qcow2", "vmdk"):
        head = read_head(format, start)
        if head is None:
            raise _refused(name, f"is not a valid {format} image.")
        needs_other_file = head.leans or (format == "vmdk" and bool(_HAS_PARENT.search(_embedded_descriptor(start))))
        if format == "qcow2" and any(start[32:36]):
            raise _refused(name, "is encrypted. Convert it to an unencrypted image first.")
    elif format == "vdi":
        needs_other_file = int.from_bytes(start[76:80], "little") not in _VDI_STANDALONE
    elif format == "vpc":
        needs_other_file = start.startswith(b"conectix") and int.from_bytes(start[60:64]) == _VHD_DIFFERENCING
    if needs_other_file:
        raise _refused(name, f"refers to another file. {_SNAPSHOT}")


def is_descriptor(start: bytes) -> bool:
    return bool(_DESCRIPTOR.match(start[:4096]))


def extents_of(name: str, descriptor: bytes) -> list[Extent]:
    """Raises InvalidInput unless every extent is a file beside the descriptor, named as VMware names extents."""
    if _HAS_PARENT.search(descriptor):
        raise _refused(name, f"refers to another file. {_SNAPSHOT}")
    extents = []
    for line in map(str.strip, descriptor.partition(b"\0")[0].decode(errors="replace").splitlines()):
        if re.match(r"(?:RW|RDONLY|NOACCESS)\s", line):
            if re.match(r"\w+\s+[0-9]+\s+VMFS(?:RDM|RAW)", line):
                raise _refused(name, "is a raw device mapping, which holds no data. Clone it to a virtual disk first.")
            found = _EXTENT.fullmatch(line)
            if found is None or not _EXTENT_FILE.fullmatch(found[3]):
                raise _refused(name, "refers to another file that is not a NAME-flat.vmdk or NAME-s001.vmdk beside it.")
            extents.append(Extent(found[3], int(found[1]), int(found[4] or 0), found[2] == "SPARSE"))
    if not 0 < len(extents) <= EXTENTS_MAX or len(descriptor) >= START_BYTES:
        raise _refused(name, f"must list between 1 and {EXTENTS_MAX} extents. {_CONVERT}")
    return extents


def _image_format(start: bytes, end: bytes) -> str:
    for magic, format in ((b"QFI\xfb", "qcow2"), (b"KDMV", "vmdk"), (b"vhdxfile", "vhdx"), (b"conectix", "vpc")):
        if start.startswith(magic):
            return format
    if start[64:68] == _VDI_MAGIC:
        return "vdi"
    return "vpc" if end.startswith(b"conectix") else "raw"  # a fixed-size VHD has only a footer


def _embedded_descriptor(start: bytes) -> bytes:
    """QEMU looks for a parent in sectors 1 to 20, wherever the header puts the descriptor."""
    offset, sectors = _VMDK_DESCRIPTOR_PLACE.unpack_from(start.ljust(SECTOR, b"\0"))
    return start[SECTOR : 21 * SECTOR] + start[offset * SECTOR : (offset + sectors) * SECTOR]


def _refused(name: str, reason: str) -> InvalidInput:
    return InvalidInput(f"{name} {reason}")
