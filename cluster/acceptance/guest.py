"""The temporary VM's guest: a boot sector that writes a pattern to its disk, and reports what the disk has.

Its source and its protocol are in `lab/acceptance.s`. It has no network driver.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from cluster.errors import TaskFailed
from cluster.message import Message

DISK_BYTES, PATTERN_WORDS = 4 << 20, 8 * 8192
BOOT_SECTOR = bytes.fromhex(
    "ea057c000031c08ed88ec08ed0bc007c88162c7dfcfbbafd03eca8017503f4ebf5baf803ec3c21741a3c3f74472c303c0976022c27240f66"
    "c1261c7d0408061c7debd366a11c7d66a3207dc706147d0002bf0080b900206669c00d66190066055ff36e3c66abe2ef6650b80043e86b00"
    "665876dd66c706247d00000000c706147d0002b80042e852009cbe0080b90020668b1e247d66ad666bdb216601c3e2f566891e247d9d76db"
    "b03de85000be1c7d66ad6689c3b9080066c1c30488d8240f04303c3976020427e83200e2eb81fe2c7d72ddb03be82500e93bffc7060e7d40"
    "00be0c7d8a162c7dcd13668316287d008106147d0002813e147d0010c350bafd03eca82074fb58baf803eec3100000000080"
).ljust(510, b"\0") + bytes.fromhex("55aa")
_REPLY = re.compile(rb"=" + rb"([0-9a-f]{8})" * 4 + rb";")


class DataLost(TaskFailed):
    """The guest ran, but its disk or RAM is not as it should be."""


class Reply(NamedTuple):
    number: int
    written: int  # kept in RAM; 0 after a boot
    checksum: int
    errors: int


def command(number: int, *, write: bool) -> bytes:
    return b"%08x%s" % (number, b"!" if write else b"?")


def reply_to(number: int, output: bytes) -> Reply | None:
    replies = (Reply(*(int(each, 16) for each in found)) for found in _REPLY.findall(output))
    return next((each for each in replies if each.number == number), None)


def checksum(seed: int) -> int:
    total = 0
    for _ in range(PATTERN_WORDS):
        seed = (seed * 1664525 + 1013904223) & 0xFFFFFFFF
        total = (total * 33 + seed) & 0xFFFFFFFF
    return total


def check(reply: Reply, seed: int, *, rebooted: bool) -> None:
    """Raises DataLost unless the disk has the pattern of `seed`."""
    if reply.errors:
        raise TaskFailed(Message("The guest had I/O errors on its disk."))
    if reply.checksum != checksum(seed):
        raise DataLost(Message("The guest's disk does not have the data that the guest wrote."))
    if not rebooted and reply.written != seed:
        raise DataLost(Message("The guest has lost the content of its RAM."))
