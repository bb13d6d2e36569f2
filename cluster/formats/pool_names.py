"""The names of volumes on RBD, ZFS and LVM-thin, which have no directory and no file extension. Pure.

`vm-100-disk-0` is a block device, `subvol-101-disk-0` a file system, and `base-9-disk-0/vm-100-disk-0` a linked clone.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

_NAME = r"(vm|base|subvol|basevol)-([1-9][0-9]{0,8})-[A-Za-z0-9_.-]{1,100}"
_VOLUME = re.compile(rf"(?:((?=base){_NAME})/)?({_NAME})")


@dataclass(frozen=True, slots=True)
class PoolName:
    """`name` is the volume's own name in the pool, and `base` that of the template volume it is a clone of."""

    name: str
    guest: int
    format: str
    base: str = ""


def pool_name(name: str) -> PoolName | None:
    """None for any other name, such as that of a file."""
    found = _VOLUME.fullmatch(name)
    if found is None:
        return None
    return PoolName(found[4], int(found[6]), "subvol" if found[5].endswith("vol") else "raw", found[1] or "")


def base_name(name: str) -> str:
    """The name that a volume or image file gets in a template."""
    return re.sub(r"^subvol-(?!.*\.subvol$)", "basevol-", re.sub(r"^vm-", "base-", name))
