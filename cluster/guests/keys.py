"""The two kinds of guest, and the families of numbered config keys. The settings themselves are in `schema/`."""

from __future__ import annotations

import re
from enum import Enum

_NUMBERED = re.compile(r"([a-z]+)(0|[1-9][0-9]{0,2})")

DRIVES = ("ide", "scsi", "virtio", "sata", "efidisk", "tpmstate")  # in the order in which work goes through them


class Kind(Enum):
    """Which kind of guest, by the folder its file lies in; also the word the API has for it."""

    MACHINE = "qemu"
    CONTAINER = "lxc"

    @property
    def folder(self) -> str:
        return "qemu-server" if self is Kind.MACHINE else "lxc"

    def device(self, guest_id: int, card: int) -> str:
        """What a network card's end on the node is called; Linux takes 15 characters."""
        return f"{'tap' if self is Kind.MACHINE else 'veth'}{guest_id}i{card}"[-15:]

    @property
    def name_key(self) -> str:
        return "name" if self is Kind.MACHINE else "hostname"

    @property
    def title(self) -> str:
        """How messages that programs look for begin: `VM 100 …`, `CT 100 …`."""
        return "VM" if self is Kind.MACHINE else "CT"


def series_of(key: str) -> tuple[str, int] | None:
    """`scsi12` → ("scsi", 12)."""
    match = _NUMBERED.fullmatch(key)
    return (match[1], int(match[2])) if match else None


def series_name(key: str) -> str:
    """`net` for net0; empty for a key without a number."""
    return (series_of(key) or ("",))[0]


def is_drive(key: str) -> bool:
    series = series_of(key)
    return series is not None and series[0] in DRIVES


def is_mount(key: str) -> bool:
    """What a drive is to a machine."""
    return key == "rootfs" or series_name(key) == "mp"
