"""What the nodes' samples were, for five minutes to ten years: rings in memory, and a file per node.

Every node keeps every node's, for an offline node's past is asked for too. New rows of the coarse rings go to disk
every few hours, the fine ring when the daemon ends; a crash loses a few hours of a chart. Rings are `rings.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from cluster.model import Sample
from cluster.node.lifecycle import NodeService
from cluster.node.metrics.rings import COLUMNS, Ring, Shape

MINUTE, HALF_HOUR, QUARTER_DAY, WEEK = Shape(60, 1440), Shape(1800, 1440), Shape(21600, 1440), Shape(604800, 570)
SHAPES = (MINUTE, HALF_HOUR, QUARTER_DAY, WEEK)  # those in the file, in its order
RECENT = Shape(2, 150)  # every sample of the last five minutes, in memory only
FRAMES: dict[str, tuple[Shape, int]] = {
    "recent": (RECENT, RECENT.count),
    "hour": (MINUTE, 60),
    "day": (MINUTE, 1440),
    "week": (HALF_HOUR, 336),
    "month": (HALF_HOUR, 1440),
    "year": (QUARTER_DAY, 1440),
    "decade": (WEEK, 570),
}
KEEP_EVERY_S = 3 * 3600.0

log = logging.getLogger(__name__)


class Archive(NodeService):
    """`name_of` gives the name of a node that is configured, else None."""

    def __init__(
        self, folder: Path, name_of: Callable[[int], str | None], now_s: Callable[[], float],
        columns: tuple[str, ...] = COLUMNS,
    ) -> None:  # fmt: skip
        self._columns = columns
        self._folder, self._name_of, self._now_s = folder, name_of, now_s
        self._rings: dict[str, dict[Shape, Ring]] = {}

    def hear(self, node_id: int, sample: Sample) -> None:
        """A node's sample, as it came. One from far in the future is not believed: nothing could follow it."""
        if (name := self._name_of(node_id)) is not None and sample.time_s < self._now_s() + MINUTE.step_s:
            self.add(name, sample.time_s, sample.values)

    def add(self, name: str, time_s: float, values: Mapping[str, float]) -> None:
        for ring in self.rings(name).values():
            ring.add(time_s, values)

    def history(self, name: str, frame: str, *, maximum: bool) -> list[dict[str, float]]:
        """A row per step of the timeframe, oldest first; what was not measured is absent from its row."""
        shape, count = FRAMES[frame]
        last = int(self._now_s()) // shape.step_s * shape.step_s
        first = last - (count - 1) * shape.step_s
        known = dict(self.rings(name)[shape].read(first, maximum))
        return [{"time": time, **known.get(time, {})} for time in range(first, last + 1, shape.step_s)]

    def rename(self, former: str, name: str) -> None:
        """The figures of a node that has another name, unless they go by it already."""
        if former in self._rings:
            self._rings[name] = self._rings.pop(former)
        with contextlib.suppress(OSError):
            if self._path(former).exists():
                self._path(former).replace(self._path(name))

    def known(self) -> set[str]:
        """Whose figures came since this node started, or were asked for."""
        return set(self._rings)

    def forget(self, name: str) -> None:
        self._rings.pop(name, None)
        with contextlib.suppress(OSError):
            self._path(name).unlink(missing_ok=True)

    def rings(self, name: str) -> dict[Shape, Ring]:
        if name not in self._rings:
            self._rings[name] = {shape: Ring(shape, self._columns) for shape in (RECENT, *SHAPES)}
            self._load(name)
        return self._rings[name]

    # --- the files ----------------------------------------------------------------------------------------------------

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(KEEP_EVERY_S)
            self.keep(SHAPES[1:])

    async def close(self) -> None:
        self.keep(SHAPES)

    def keep(self, shapes: tuple[Shape, ...]) -> None:
        """Write what these rings have that their files have not. A disk that cannot is no reason to stop."""
        for name, rings in self._rings.items():
            try:
                self._folder.mkdir(mode=0o750, exist_ok=True)
                with open(self._path(name), "r+b" if self._path(name).exists() else "w+b") as file:
                    for shape in shapes:
                        _write(file, shape, rings[shape])
            except OSError as error:
                log.warning("The figures of %s are not kept: %s", name, error.strerror)

    def _load(self, name: str) -> None:
        with contextlib.suppress(OSError), open(self._path(name), "rb") as file:
            for shape in SHAPES:
                size = self._rings[name][shape].format.size
                file.seek(_start(shape, size))
                data = file.read(shape.count * size)
                rows = [data[place : place + size] for place in range(0, len(data) - size + 1, size)]
                for row in sorted((row for row in rows if row[:4] != bytes(4)), key=_begun):
                    if _begun(row) <= self._now_s():
                        self._rings[name][shape].put(row)

    def _path(self, name: str) -> Path:
        return self._folder / f"{name}.rings"


class NodeArchive(Archive):
    """Adds the size of the ZFS cache. It has its own files, because a file's columns cannot change."""

    def __init__(self, folder: Path, name_of: Callable[[int], str | None], now_s: Callable[[], float]) -> None:
        super().__init__(folder, name_of, now_s)
        self._arc = Archive(folder / "zfs", name_of, now_s, ("arcsize",))

    def add(self, name: str, time_s: float, values: Mapping[str, float]) -> None:
        super().add(name, time_s, values)
        if "arcsize" in values:
            self._arc.add(name, time_s, values)

    def history(self, name: str, frame: str, *, maximum: bool) -> list[dict[str, float]]:
        arc = {row["time"]: row for row in self._arc.history(name, frame, maximum=maximum)}
        return [row | arc.get(row["time"], {}) for row in super().history(name, frame, maximum=maximum)]

    def rename(self, former: str, name: str) -> None:
        super().rename(former, name)
        self._arc.rename(former, name)

    def forget(self, name: str) -> None:
        super().forget(name)
        self._arc.forget(name)

    def keep(self, shapes: tuple[Shape, ...]) -> None:
        super().keep(shapes)
        self._arc.keep(shapes)


def _write(file: Any, shape: Shape, ring: Ring) -> None:
    """Each row has one place in the file, by its time; those that are there already are left alone."""
    for row in reversed(ring.rows):
        size = ring.format.size
        place = _start(shape, size) + _begun(row) // shape.step_s % shape.count * size
        file.seek(place)
        if file.read(4) == row[:4]:
            return
        file.seek(place)
        file.write(row)


def _start(shape: Shape, size: int) -> int:
    return sum(before.count * size for before in SHAPES[: SHAPES.index(shape)])


def _begun(row: bytes) -> int:
    return int.from_bytes(row[:4], "little")
