"""The supported storage types and what each can do. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

CONTENT = ("backup", "images", "import", "iso", "rootdir", "snippets", "vztmpl")
DISKS = ("images", "rootdir")
_IMAGE_FORMATS = ("raw", "qcow2", "vmdk")


@dataclass(frozen=True, slots=True)
class Kind:
    """A pool holds block devices and datasets and has snapshots of its own. Any other type holds files."""

    usual: tuple[str, ...]  # the content types of a storage that names none
    formats: tuple[str, ...]  # the first is the default
    content: tuple[str, ...] = CONTENT
    is_shared: bool = False
    is_pool: bool = False
    is_mounted: bool = False  # a network share
    container_format: str = "raw"
    names_base: bool = True  # a linked clone depends on its template, and starts with that volume's name
    rolls_back_to_any: bool = True  # otherwise only to the newest snapshot
    size_step: int = 1  # volumes are a multiple of this many bytes
    replicates: bool = False
    mirror_fills: Literal["never", "without discard", "always"] = "never"  # a live copy allocates its zeros


KINDS = {
    "dir": Kind(DISKS, ("raw", "qcow2", "subvol", "vmdk"), replicates=True),
    "nfs": Kind(("images",), _IMAGE_FORMATS, is_shared=True, is_mounted=True),
    "cifs": Kind(("images",), _IMAGE_FORMATS, is_shared=True, is_mounted=True),
    "cephfs": Kind(
        ("backup",), ("raw",), tuple(each for each in CONTENT if each not in DISKS), is_shared=True, is_mounted=True
    ),
    "rbd": Kind(("images",), ("raw",), DISKS, is_shared=True, is_pool=True, mirror_fills="without discard"),
    "zfspool": Kind(
        DISKS,
        ("raw", "subvol"),
        DISKS,
        is_pool=True,
        container_format="subvol",
        rolls_back_to_any=False,
        size_step=1 << 20,
        replicates=True,
    ),
    "lvmthin": Kind(DISKS, ("raw",), DISKS, is_pool=True, names_base=False, size_step=4 << 20, mirror_fills="always"),
}
