"""What a volume's ID says about it, on any type of storage. Pure."""

from __future__ import annotations

import re

from cluster.formats.pool_names import PoolName, pool_name

_NEW = re.compile(r"[^:/]+:([0-9]+(\.[0-9]+)?|cloudinit)")


def is_new(volume: str) -> bool:
    """Whether this requests a volume instead of naming one: `STORAGE:SIZE` or `STORAGE:cloudinit`."""
    return _NEW.fullmatch(volume) is not None


def on_pool(volume: str) -> PoolName | None:
    """None for a file, or a path of the host."""
    return None if volume.startswith("/") else pool_name(volume.partition(":")[2])


def file_of(volume: str) -> str:
    """The last part of the name: `vm-100-disk-0.raw` or `vm-100-disk-0`."""
    return (volume.partition(":")[2] or volume).rpartition("/")[2]


def format_of(volume: str) -> str:
    found = on_pool(volume)
    return found.format if found else volume.rpartition(".")[2]


def has_snapshots(volume: str) -> bool:
    """Whether the volume itself can hold snapshots."""
    return on_pool(volume) is not None or volume.endswith(".qcow2")


def renamed(volume: str, file: str) -> str:
    """The ID with another last part."""
    return volume.removesuffix(file_of(volume)) + file


def without_base(volume: str) -> str:
    """The ID of a linked clone without its template's name."""
    storage, _, name = volume.partition(":")
    return f"{storage}:{'/'.join(name.split('/')[-1 if on_pool(volume) else -2 :])}"


def storage_of(volume: str) -> str:
    return volume.partition(":")[0]


def is_iso(volume: str) -> bool:
    return volume.partition(":")[2].startswith("iso/")


def is_of_host(volume: str) -> bool:
    return volume == "cdrom" or volume.startswith("/")


def is_image(volume: str) -> bool:
    """A guest's disk image, as opposed to an ISO image, a snippet or an import."""
    return not is_of_host(volume) and not volume.partition(":")[2].startswith(("iso/", "snippets/", "import/"))


def is_partial(volume: str) -> bool:
    """A copy or import has such a name until it is complete."""
    return re.fullmatch(r"vm-[0-9]+-partial-[0-9a-f]{8}(\.\w+)?", file_of(volume)) is not None


def is_verifiable(volume: str) -> bool:
    """qemu-img cannot detect that two offsets of a vmdk share their data, so a patch could change both."""
    return format_of(volume) != "vmdk"
