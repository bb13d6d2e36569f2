"""Keeps this node's nftables tables in line with the config, and restores them if they are flushed.

Every node loads the rules of every guest, so they are in place before it migrates. The tables outlive the daemon.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from pathlib import Path

from cluster.errors import QuireError, TaskFailed
from cluster.firewall.file import parse
from cluster.firewall.filters import is_on
from cluster.firewall.nftables import NOTHING, ruleset
from cluster.firewall.options import options_of
from cluster.message import Message
from cluster.node.firewall.files import CLUSTER, FirewallFiles, guest_of, level_of, path_of
from cluster.node.firewall.kernel import Kernel

LOOK_S, LOOKS_PER_CHECK = 1.0, 10
SETTLE_S = 0.7  # lets the response to a change reach the browser before the new rules can block it

log = logging.getLogger(__name__)


class Loading:
    """`copy` is a file with the loaded ruleset. `problem` is why the rules are not active, and `tried` holds the
    records of the pending changes that are."""

    def __init__(
        self,
        files: FirewallFiles,
        kernel: Kernel,
        copy: Path,
        is_ready: Callable[[], bool],
        cluster_log: Callable[[str], object],
    ) -> None:
        self._files, self._kernel, self._copy, self._is_ready, self._cluster_log = (
            files,
            kernel,
            copy,
            is_ready,
            cluster_log,
        )
        self._loaded: object = None if copy.exists() else ()
        self._lock = asyncio.Lock()
        self.problem, self.tried = "", set[str]()
        self.ruleset = ""

    @property
    def is_active(self) -> bool:
        return bool(self._loaded)

    async def watch(self) -> None:
        seen: object = None
        while True:
            for number in range(LOOKS_PER_CHECK):
                if self._is_ready():
                    tree, trials = self._files.store.tree, self._files.trials.all()
                    if any(each.record not in self.tried for each in trials.values()):
                        await asyncio.sleep(SETTLE_S)
                    if seen != (seen := (id(tree), tree.version)) or trials or not number:
                        await self.look(check=not number)
                await asyncio.sleep(LOOK_S)

    async def guard(self, guest_id: int) -> None:
        """Call before a guest starts. Raises TaskFailed if its firewall is enabled but cannot be loaded."""
        if options_of(parse(self._files.text(f"/vms/{guest_id}")), "guest")["enable"] == "1":
            await self.look()
            if self.problem:
                node = self._files.guests.node
                raise TaskFailed(
                    Message("The guest's firewall is not active on {node}. {problem}", node=node, problem=self.problem)
                )

    async def look(self, *, check: bool = False, reload: bool = False) -> None:
        """If the new rules cannot be loaded, the previous ones stay active."""
        async with self._lock:
            try:
                if check and self._loaded and not await self._kernel.has_tables():
                    log.warning("The firewall's tables were deleted. Reloading them.")
                    self._loaded = None
                if self._is_ready():
                    await self._load(reload)
                self.problem = ""
            except QuireError as error:
                if error.message != self.problem:
                    self._cluster_log(f"the firewall rules are not active: {error.message}")
                self.problem = error.message

    async def _load(self, reload: bool) -> None:
        files, node = self._files, self._files.guests.node
        trials = {
            path: each.record for path, each in files.trials.all().items() if not files.trials.is_over(path, each)
        }
        if is_on(parse(files.text(CLUSTER)), time.time()):
            own = (CLUSTER, f"/nodes/{node}")
            on_trial = any(path_of(each) in trials for each in own)
            ids = (guest_of(each) for each in files.places() if level_of(each) == "guest")
            guests = {each: (files.text(f"/vms/{each}"), files.nics(each)) for each in ids}
            wanted = (*map(files.text, own), files.network(node), guests, on_trial)
            if reload or wanted != self._loaded:
                filters = files.filters()
                parsed = await asyncio.to_thread(
                    dict, ((each, (parse(text), its)) for each, (text, its) in guests.items())
                )
                has_guests = any(options_of(file, "guest")["enable"] == "1" for file, _ in parsed.values())
                tracks = not has_guests or await self._kernel.track_bridges()
                await self._put(
                    await asyncio.to_thread(ruleset, filters, parsed, bridges_track=tracks, on_trial=on_trial)
                )
                self._loaded = wanted
        elif self._loaded != ():
            await self._put(NOTHING)
            self._loaded = ()
        self.tried = set(trials.values())

    async def _put(self, text: str) -> None:
        await self._kernel.load(text)
        self.ruleset = "" if text == NOTHING else text
        with contextlib.suppress(OSError):  # a full disk must not prevent filtering
            if text == NOTHING:
                await asyncio.to_thread(self._copy.unlink, missing_ok=True)
            else:
                await asyncio.to_thread(self._copy.write_text, text)
