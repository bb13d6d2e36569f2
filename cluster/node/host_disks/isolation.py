"""Keeps the rules that hide guest disks from the host up to date; see `cluster/host_disks/isolation/`."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Sequence, Set
from pathlib import Path
from typing import TYPE_CHECKING

from cluster.alerts.condition import Condition
from cluster.deadline import wait_for_event, within
from cluster.errors import QuireError
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.device_paths import guest_devices
from cluster.node.guests.runtime.launcher import opened_volumes
from cluster.node.lifecycle import NodeService
from cluster.storage.definition import Storage

if TYPE_CHECKING:
    from cluster.host_disks.isolation.host import Isolation, Wanted

INTERVAL_S, DEBOUNCE_S, START_S, REBUILD_AGAIN_S = 60.0, 1.0, 30.0, 3600.0

log = logging.getLogger(__name__)


def of_this_host(name: str, state_dir: Path, pid_dir: Path) -> Isolation | None:
    """Only a node from the package changes udev's rules. One from a checkout may be a developer's machine."""
    if not (Path(__file__).is_relative_to("/usr/lib/quire") and Path("/run/udev/control").exists()):
        return None
    from cluster.host_disks.isolation.host import Isolation

    return Isolation(name, Path("/"), state_dir / "guest-disks.json", pid_dir)


class GuestDiskIsolation(NodeService):
    def __init__(
        self,
        files: GuestFiles,
        storages: Callable[[], Sequence[Storage]],
        running: Callable[[], Set[int]],
        has_quorum: Callable[[], bool],
        host: Isolation | None,
    ) -> None:
        """`running` returns the guests that run on any node."""
        self._files, self._storages, self._running, self._host = files, storages, running, host
        self._has_quorum = has_quorum
        self._paths = files.cached(self._read_paths)
        self._committed, self._rules_applied = asyncio.Event(), asyncio.Event()
        self._lock = asyncio.Lock()
        self._problems: dict[str, str] = {}
        self._initramfs_problem = ""
        self._for_initramfs: Sequence[Path] = ()

    def committed(self) -> None:
        self._committed.set()

    async def watch(self) -> None:
        if self._host is not None:
            await asyncio.gather(self._follow_guests(), self._follow_rules())

    async def before_start(self, guest_id: int) -> None:
        """A failure is an alert. It does not keep the guest from starting."""
        if self._host is not None and any(user == guest_id for user, _ in self._paths()):
            with contextlib.suppress(TimeoutError):
                await within(asyncio.shield(self._apply(guest_id)), START_S)

    def conditions(self) -> list[Condition]:
        node, problems = self._files.node, self._problems | {"initramfs": self._initramfs_problem}
        return [
            Condition(f"storage-health/{node}/guest-disks/{subject}", "storage-health", node, sentence)
            for subject, sentence in problems.items()
            if sentence
        ]

    async def _follow_guests(self) -> None:
        """The periodic pass finds hotplugged disks, and arrays that a scan has assembled."""
        clock = asyncio.get_running_loop()
        while True:
            wanted = self._wanted()
            await self._apply()
            next_s = clock.time() + INTERVAL_S
            while wanted == self._wanted() and clock.time() < next_s:
                self._committed.clear()
                await wait_for_event(self._committed, next_s - clock.time())
                await asyncio.sleep(DEBOUNCE_S)

    async def _apply(self, starting: int = 0) -> None:
        assert self._host is not None
        async with self._lock:
            try:
                result = await asyncio.to_thread(self._host.apply, self._wanted(), starting)
            except (QuireError, OSError) as error:
                sentence = Message(
                    "Guest disks could not be hidden on {name}: {reason}", name=self._files.node, reason=str(error)
                )
                self._problems = {"rules": sentence}
                return
        for device in result.stopped:
            log.warning("Stopped %s, which the host had set up on a guest's disk.", device)
        self._problems, self._for_initramfs = result.problems, result.for_initramfs
        self._rules_applied.set()

    def _read_paths(self) -> frozenset[tuple[int, str]]:
        """A VM's unused and pending disks are left out, because it does not open them."""
        files = self._files
        return frozenset(
            (guest_id, path)
            for guest_id, path in guest_devices(files, with_snapshots=False)
            if files.is_container(guest_id) or path in opened_volumes(files.find(guest_id).config)
        )

    def _wanted(self) -> Wanted:
        from cluster.host_disks.isolation.host import Wanted
        from cluster.host_disks.isolation.host_use import Pools

        files, paths = self._files, self._paths()
        attached = frozenset(each for each in paths if not files.is_container(each[0]))
        remote = frozenset(each for each in attached if not files.is_here(each[0]) and each[0] in self._running())
        own = [(each.kind, each.properties) for each in self._storages() if each.is_for(files.node)]
        pools = Pools(
            frozenset((each.get("vgname", ""), each.get("thinpool", "")) for kind, each in own if kind == "lvmthin"),
            frozenset(each.get("pool", "").partition("/")[0] for kind, each in own if kind == "zfspool"),
        )
        return Wanted(attached, remote, frozenset(path for _, path in paths - attached), pools, self._has_quorum())

    async def _follow_rules(self) -> None:
        """A rebuild takes a minute and waits for apt, so no pass waits for it."""
        from cluster.node.host import initramfs

        while True:
            await self._rules_applied.wait()
            self._rules_applied.clear()
            files = self._for_initramfs
            try:
                before = [each.stat().st_mtime_ns for each in files]
                await initramfs.include(files)
                if before != [each.stat().st_mtime_ns for each in files]:  # the new initramfs may have the old rules
                    files[0].touch()
                self._initramfs_problem = ""
            except (QuireError, OSError) as error:
                self._initramfs_problem = Message(
                    "The initramfs of {name} lacks the current rules for guest disks: {reason}",
                    name=self._files.node,
                    reason=str(error),
                )
                await asyncio.sleep(REBUILD_AGAIN_S)
