"""The usage history of this node's storages: a week of hourly samples for the forecast, and an archive for charts."""

from __future__ import annotations

import asyncio
import json
import logging
import time
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import quote_plus

import msgspec

from cluster.node.metrics.archive import Archive
from cluster.storage import forecast
from cluster.storage.forecast import Samples
from cluster.storage.usage import Usage

log = logging.getLogger(__name__)


class UsageHistory:
    def __init__(self, file: Path) -> None:
        self._file, self._saving = file, asyncio.Lock()
        self._samples: dict[str, Samples] | None = None
        self._growth: dict[str, float] = {}
        self.archive = Archive(file.with_suffix(""), lambda _node_id: None, time.time, ("used", "total"))

    def rows(self, name: str, frame: str, *, maximum: bool) -> list[dict[str, float]]:
        return self.archive.history(quote_plus(name), frame, maximum=maximum)

    def retain(self, names: Iterable[str]) -> None:
        """Deletes the charts of all other storages."""
        for removed in self.archive.known() - set(map(quote_plus, names)):
            self.archive.forget(removed)

    async def days_until_full(self, name: str, usage: Usage, now_s: float) -> int | None:
        """Also records the measurement."""
        self.archive.add(quote_plus(name), now_s, {"used": usage.used, "total": usage.total})
        if self._samples is None:
            self._samples = self._load()
        before = self._samples.get(name, ())
        self._samples[name] = samples = forecast.with_sample(before, now_s, usage.used)
        if samples is not before or name not in self._growth:
            self._growth[name] = forecast.growth_per_day(samples)
        if samples is not before and before:
            recent = {each: kept for each, kept in self._samples.items() if now_s - kept[-1][0] < forecast.KEPT_S}
            async with self._saving:
                await asyncio.to_thread(self._save, json.dumps(recent).encode())
        return forecast.days_until_full(usage.available, self._growth[name])

    def _load(self) -> dict[str, Samples]:
        try:
            return dict(msgspec.json.decode(self._file.read_bytes(), type=dict[str, list[tuple[float, int]]]))
        except (OSError, msgspec.MsgspecError):  # the forecast starts over
            return {}

    def _save(self, data: bytes) -> None:
        try:
            self._file.with_suffix(".new").write_bytes(data)
            self._file.with_suffix(".new").replace(self._file)
        except OSError as error:
            log.warning("Cannot save the storage usage history: %s", error)
