"""The location of a volume's data on a node."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class RbdImage:
    """An image that QEMU reaches by itself. `secret` is the UUID under which libvirt has `key`, if Ceph needs one."""

    pool: str
    image: str
    monitors: tuple[tuple[str, int], ...]
    user: str
    secret: str = ""
    key: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True)
class Source:
    """Where a volume's bytes are. `shared`: other nodes reach them by the same path.

    With `rbd`, the path is a name that only QEMU's tools can open."""

    path: str
    format: str = "raw"
    is_block: bool = False
    shared: bool = False
    rbd: RbdImage | None = None

    @property
    def is_file(self) -> bool:
        return not self.is_block and self.rbd is None


def rbd_images(sources: Iterable[Source]) -> list[RbdImage]:
    return [each.rbd for each in sources if each.rbd]
