"""An atomic change of several files in the store."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace


@dataclass(frozen=True, slots=True)
class TreeChange:
    """`expected` maps paths to the SHA-1 that they must have. `moved` are (source, target) pairs. `removed` are files
    or empty directories, in order."""

    expected: Mapping[str, str] = field(default_factory=dict)
    moved: tuple[tuple[str, str], ...] = ()
    written: Mapping[str, bytes] = field(default_factory=dict)
    removed: tuple[str, ...] = ()

    def beside(self, path: str, expected: str, data: bytes) -> TreeChange:
        """Adds a conditional write of one more file."""
        return replace(self, expected={**self.expected, path: expected}, written={**self.written, path: data})


NOTHING = TreeChange()
