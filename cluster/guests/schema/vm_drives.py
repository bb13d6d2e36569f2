"""The drive settings of a VM."""

from __future__ import annotations

from cluster.guests.schema.common import NO_COMMENT, SIZE, VOLUME_ID, WORD, flag, informational, unsupported, unused
from cluster.guests.schema.formats import Choice, Integer, Number, Text
from cluster.guests.schema.setting import Options, Setting
from cluster.message import Message

_PATH = rf"{NO_COMMENT}/.+"
_FILE = Text(
    Message("a volume ID, STORAGE:SIZE for a new disk of SIZE GiB, a path, cdrom or none"),
    rf"none|cdrom|{VOLUME_ID}|{_PATH}",
)
_VOLUME = {
    "file": Setting(_FILE, "The volume.", required=True),
    "format": Setting(Choice("raw qcow2 vmdk qcow qed cloop"), "Image format."),
    "size": informational(Setting(SIZE, "Size of the volume. Use resize to change it.")),
    "import-from": Setting(
        Text(Message("a volume ID, a path or a URL"), rf"{VOLUME_ID}|{_PATH}"),
        "The image to copy into a new disk (STORAGE:0).",
    ),
    "checksum": Setting(WORD, "Checksum of a downloaded image, like sha256:HEX."),
    "backup": flag("Include the disk in backups.", "1"),
    "replicate": flag("Include the disk in replication.", "1"),
    "shared": flag("The volume is available on every node."),
}


def _label(length: int) -> Text:
    return Text(Message("text of at most {length} characters", length=length), rf"{NO_COMMENT}.{{1,{length}}}")


def _limits() -> dict[str, Setting]:
    limits: dict[str, Setting] = {}
    for suffix, direction in (("", "Total"), ("_rd", "Read"), ("_wr", "Write")):
        limits |= {
            f"bps{suffix}": Setting(Integer(), f"{direction} limit in bytes per second."),
            f"mbps{suffix}": Setting(Number(), f"{direction} limit in MiB/s."),
            f"mbps{suffix}_max": Setting(Number(), f"{direction} burst limit in MiB/s."),
            f"bps{suffix}_max_length": Setting(Integer(1), f"Longest burst at mbps{suffix}_max, in seconds."),
            f"iops{suffix}": Setting(Integer(), f"{direction} limit in operations per second."),
            f"iops{suffix}_max": Setting(Integer(), f"{direction} burst limit in operations per second."),
            f"iops{suffix}_max_length": Setting(Integer(1), f"Longest burst at iops{suffix}_max, in seconds."),
        }
    aliases = ("bps_rd", "bps_wr", "iops_rd", "iops_wr")
    return limits | {f"{name}_length": Setting(Integer(1), f"Older name of {name}_max_length.") for name in aliases}


_DRIVE = {
    **_VOLUME,
    "media": Setting(Choice("disk cdrom", cd="cdrom", dvd="cdrom", iso="cdrom"), "Drive type.", "disk"),
    "cache": Setting(Choice("none writethrough writeback unsafe directsync"), "Host cache mode.", "none"),
    "aio": Setting(Choice("io_uring native threads"), "Asynchronous I/O method.", "io_uring"),
    "discard": Setting(
        Choice("ignore on", **{"1": "on", "unmap": "on", "0": "ignore", "off": "ignore"}),
        "Pass TRIM requests to the storage.",
        "ignore",
    ),
    "detect_zeroes": flag("Optimize writes of zeros.", "1"),
    "iothread": flag("Give the disk its own I/O thread. On SCSI this needs virtio-scsi-single."),
    "ro": flag("Read-only."),
    "ssd": flag("Present the disk as an SSD."),
    "serial": Setting(_label(60), "Serial number, URL-encoded."),
    "wwn": Setting(Text(Message("0x and 16 hexadecimal digits"), "0x[0-9a-fA-F]{16}"), "World Wide Name."),
    "model": Setting(_label(120), "Model name, URL-encoded."),
    "vendor": Setting(_label(8), "Vendor name."),
    "product": Setting(_label(16), "Product name."),
    "queues": Setting(Integer(), "Number of queues. Needs virtio-scsi-single."),
    "rerror": Setting(Choice("ignore report stop"), "Action on a read error."),
    "werror": Setting(Choice("enospc ignore report stop"), "Action on a write error."),
    **_limits(),
    "scsiblock": unsupported(flag("Pass SCSI commands through to a block device.")),
    "snapshot": unsupported(flag("Discard all writes when the VM stops.")),
    "cyls": unsupported(Setting(Integer(), "Disk geometry: cylinders.")),
    "heads": unsupported(Setting(Integer(), "Disk geometry: heads.")),
    "secs": unsupported(Setting(Integer(), "Disk geometry: sectors.")),
    "trans": unsupported(Setting(Choice("none lba auto"), "Disk geometry: translation mode.")),
}
_HINTS = {"readonly": "ro", "trim": "discard", "io": "aio"}


def _drive(description: str, count: int, lacks: str) -> Setting:
    """`lacks` are the options that this bus does not have."""
    options = _DRIVE | {name: unsupported(_DRIVE[name]) for name in lacks.split()}
    return Setting(Options(options, "file", hints=_HINTS), description, count=count)


_EFI = {
    **_VOLUME,
    "efitype": Setting(Choice("2m 4m"), "Size of the variable store. Secure Boot needs 4m.", "2m"),
    "pre-enrolled-keys": flag("Enroll the distribution's and Microsoft's keys and enable Secure Boot."),
    "ms-cert": informational(Setting(Choice("2011 2023 2023w 2023k"), "The enrolled Microsoft certificates.", "2011")),
}
_TPM = {**_VOLUME, "version": Setting(Choice("v1.2 v2.0", **{"2": "v2.0"}), "TPM version.", "v1.2")}

SETTINGS = {
    "ide": _drive("An IDE disk or CD/DVD drive.", 4, lacks="iothread product queues vendor"),
    "sata": _drive("A SATA disk or CD/DVD drive.", 6, lacks="iothread model product queues vendor"),
    "scsi": _drive("A SCSI disk or CD/DVD drive.", 31, lacks="model"),
    "virtio": _drive("A VirtIO block disk.", 16, lacks="model product queues ssd vendor wwn"),
    "efidisk": Setting(Options(_EFI, "file"), "The disk for UEFI variables. Needs bios=ovmf.", count=1),
    "tpmstate": Setting(Options(_TPM, "file"), "A TPM and the disk for its state.", count=1),
    "unused": unused("file"),
    "cdrom": Setting(Text(Message("a volume ID, cdrom or none")), "Shorthand for ide2 with media=cdrom."),
}
