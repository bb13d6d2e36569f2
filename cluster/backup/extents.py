"""The parts of a sparse file that have data, as one flat sequence: start, end, start, end and so on.

It also runs in the file restore VM, so it imports only the standard library.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

BLOCK_BYTES = 512  # GNU tar reads each extent in whole blocks
EXTENTS_MAX = 100_000


def pairs(extents: Sequence[int]) -> Iterator[tuple[int, int]]:
    return zip(extents[::2], extents[1::2], strict=True)


def normalized(found: Iterable[tuple[int, int]], size: int) -> list[int] | None:
    """Aligns ascending extents, and fills the smallest holes if there are too many. None if there is no hole."""
    extents: list[int] = []
    hole_bytes_min = 1
    for start, end in found:
        if start < min(end, size):
            _append(extents, start - start % BLOCK_BYTES, min(end + -end % BLOCK_BYTES, size), hole_bytes_min)
        while len(extents) > 2 * EXTENTS_MAX:
            hole_bytes_min = max(2 * hole_bytes_min, BLOCK_BYTES)
            before, extents = extents, []
            for each in pairs(before):
                _append(extents, *each, hole_bytes_min)
    return None if extents == [0, size] or not size else extents


def are_normalized(extents: Sequence[int], size: int) -> bool:
    return (
        len(extents) % 2 == 0
        and all(0 <= each <= size and (each == size or each % BLOCK_BYTES == 0) for each in extents)
        and all(one < other for one, other in pairwise(extents))
    )


def _append(extents: list[int], start: int, end: int, hole_bytes_min: int) -> None:
    if extents and start - extents[-1] < hole_bytes_min:
        extents[-1] = max(extents[-1], end)
    else:
        extents += (start, end)
