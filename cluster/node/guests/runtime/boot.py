"""Starts the `onboot` guests after the host has booted, each as soon as the node has what it needs.

Progress is kept in a file that a reboot deletes. A restarted daemon therefore continues with the guests that were still
waiting, and starts no other.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from enum import Enum, auto
from pathlib import Path

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.deadline import time_limit
from cluster.errors import Busy, NoQuorum, OutcomeUnknown, QuireError, Unavailable
from cluster.guests import unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.without_quorum import boot_wait_s
from cluster.message import Message
from cluster.model import TaskState
from cluster.node.guests.config.files import OPTIONS, GuestFiles
from cluster.node.guests.runtime.bulk_actions import Power, start_delay_s, start_order
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.tasks import GuestTasks, Task
from cluster.node.host import node_config
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskLines

QUORUM_POLL_S, POLL_S = 0.05, 1.0
ORDER_WAIT_S = 300.0  # for which a waiting guest holds back those that start after it
HA_WAIT_S = 300.0  # after that, the start fails and HA tries another node
RETRY_S, ATTEMPTS = 10.0, 10  # an NFS server that has just started opens no file for up to 90 s
NO_QUORUM = Message("Waiting for quorum.")
# A task of these types takes the guest's start out of Quire's hands; one in STARTS only if it succeeds.
STARTS = frozenset({"qmstart", "qmresume", "vzstart"})
OVERRIDES = frozenset(
    {"qmigrate", "vzmigrate"}
    | {
        kind + verb
        for kind in ("qm", "vz")
        for verb in ("stop", "shutdown", "create", "destroy", "restore", "rollback")
    }
)

log = logging.getLogger(__name__)


class Mode(Enum):
    WAITING = auto()
    ALONE = auto()  # the wait for quorum has timed out
    OVERRIDDEN = auto()  # the expected votes were lowered
    QUORUM = auto()


class Progress(msgspec.Struct):
    """`pending` is None until the node has had quorum, because its copy of the configuration may be outdated."""

    pending: set[int] | None = None
    skipped: set[int] = set()

    @property
    def is_done(self) -> bool:
        return self.pending is not None and self.pending <= self.skipped


class BootStart:
    """`missing` returns what a guest has to wait for. `publish` receives that for all waiting guests, on a change."""

    def __init__(
        self,
        files: GuestFiles,
        tasks: GuestTasks,
        power: Mapping[Kind, Power],
        *,
        progress_file: Path,
        is_open: Callable[[], bool],
        rule: StartRule,
        missing: Callable[[GuestConfig], Awaitable[str]],
        publish: Callable[[Mapping[int, str]], None],
    ) -> None:
        self._files, self._tasks, self._power, self._progress_file = files, tasks, power, progress_file
        self._is_open, self._rule = is_open, rule
        self._missing_here, self._publish = missing, publish
        self.outages: list[Callable[[GuestConfig], str]] = []  # each returns why no node could start a guest
        self._progress = _load(progress_file)
        self._suspended = asyncio.Event()
        self._waiting: dict[int, str] = {}
        self._attempts, self._retry_at_s = Counter[int](), dict[int, float]()
        self._order_deadline_s, self._began_s = 0.0, time.monotonic()
        self._mode, self._alone_since_s = Mode.WAITING, time.monotonic()
        self._ha_deadlines_s: dict[int, float] = {}
        self._ha_starts: set[int] = set()

    async def begin(self) -> None:
        """Start the task, unless no guest is left to start. It runs before there is quorum, to show that it waits."""
        is_first = True
        while not self._progress.is_done and not self._suspended.is_set():
            if (self._rule.quorum.is_present() or (is_first and self._is_open())) and self._pending():
                try:
                    with because(Message("Start at boot")):
                        self._tasks.start("startall", "", ROOT, self._start_all)
                    return
                except QuireError as error:
                    log.warning("Guests cannot be started at boot yet: %s", error.message)
                    await self._pause(RETRY_S)
            is_first = False
            await self._pause(QUORUM_POLL_S)

    def skip(self, guest_id: int) -> None:
        """Do not start this guest automatically before the next boot."""
        if not self._progress.is_done:
            self._progress.skipped.add(guest_id)
            self._save()

    def on_task(self, task: TaskState | TaskLines) -> None:
        if isinstance(task, TaskState) and task.id.isdecimal():
            has_started = task.type in STARTS and task.status.startswith(("OK", "WARNINGS"))
            if has_started or (task.type in OVERRIDES and task.end_time_s is None):
                self.skip(int(task.id))

    def suspend(self) -> None:
        """The daemon is about to exit: start no more guests, and leave the rest to the next one."""
        self._suspended.set()

    def rearm(self) -> None:
        """The host is shutting down. A soft reboot keeps /run, and is a boot nevertheless."""
        self._progress.pending = set()
        self._progress_file.unlink(missing_ok=True)

    async def wait_for_requirements(self, task: Task, guest_id: int) -> bool:
        """For HA, which would use up a guest's restarts within seconds of a boot. False if it must not start now."""
        if self._progress.pending is None:
            self._pending()
        deadline_s = self._ha_deadlines_s.get(guest_id, 0.0)
        self._ha_starts.add(guest_id)
        try:
            while time.monotonic() < deadline_s:
                if not (message := await self._missing(self._files.here(guest_id).config)):
                    break
                self._show(task, guest_id, message)
                if not await self._pause(POLL_S):
                    return False
        finally:
            self._ha_starts.discard(guest_id)
            self._show(task, guest_id, "")
        return True

    def outage(self, config: GuestConfig) -> str:
        return next((message for each in self.outages if (message := each(config))), "")

    async def wait_for_storage(self, task: Task, guest_id: int) -> bool:
        """For HA, at any time: another node would not help. False if the outage continues."""
        if not self.outage(self._files.here(guest_id).config):
            return True
        if self._progress.pending is None:
            self._pending()
        self._ha_deadlines_s[guest_id] = time.monotonic() + HA_WAIT_S
        may_start = await self.wait_for_requirements(task, guest_id)
        self._ha_deadlines_s[guest_id] += HA_WAIT_S  # a storage becomes active a little after the outage
        return may_start and not self.outage(self._files.here(guest_id).config)

    async def _missing(self, config: GuestConfig) -> str:
        return self.outage(config) or await self._missing_here(config)

    async def _start_all(self, task: Task) -> None:
        total = len(self._pending())
        try:
            while not self._suspended.is_set() and ((pending := self._pending()) or not self._progress.is_done):
                total = max(total, len(pending), 1)
                if not await self._start_ready(task, pending, 1 - len(pending) / total):
                    await self._pause(QUORUM_POLL_S * max(len(pending), 1) if self._mode is Mode.WAITING else POLL_S)
                self._report_skipped(task)
        except asyncio.CancelledError:
            if not self._suspended.is_set():  # a user has stopped the task
                self._progress.pending = set()
                self._save()
            raise
        finally:
            for guest_id in self._waiting.keys() - self._ha_starts:
                self._show(task, guest_id, "")
        if not self._progress.is_done:
            task.log("The daemon is exiting. It starts the remaining guests when it runs again.")

    async def _start_ready(self, task: Task, pending: list[int], fraction: float) -> bool:
        """One pass in startup order. True if the next pass is due at once."""
        first: tuple[int, str] | None = None  # order and name of the first guest that waits
        for guest_id in pending:
            if not self._is_due(guest_id):
                continue
            config = self._files.here(guest_id).config
            message = await self._obstacle(guest_id, config)
            if not message and first and first[0] < start_order(config) and time.monotonic() < self._order_deadline_s:
                message = Message("Waiting for {guest}, which starts earlier.", guest=first[1])
            if not self._is_due(guest_id):
                continue
            self._show(task, guest_id, message)
            if not message:
                task.step(self._name(guest_id), fraction)
                is_done = await self._start(task, guest_id, config)
                if self._mode is not Mode.QUORUM:  # the task lasts until the configuration is known to be current
                    task.step(NO_QUORUM, fraction)
                if is_done and first:
                    return True  # an earlier guest may have become ready meanwhile
            if self._is_due(guest_id) and first is None and message is not NO_QUORUM:
                first = start_order(config), self._name(guest_id)
        return not self._pending() and self._progress.is_done

    async def _obstacle(self, guest_id: int, config: GuestConfig) -> str:
        if self._mode is Mode.WAITING or self._mode is not self._current_mode():  # a new mode needs a new pass
            return NO_QUORUM
        if self._mode is not Mode.QUORUM and ("lock" in config.main or self._rule.refusal(guest_id)):
            return NO_QUORUM
        delay_s = node_config.number(self._files.read(node_config.path_of(self._files.node)), node_config.BOOT_DELAY)
        if time.monotonic() < self._began_s + delay_s:
            return Message("Waiting for the node's start delay of {seconds} s.", seconds=delay_s)
        if message := await self._missing(config):
            return message
        if self._tasks.is_held(guest_id) or unfinished.read(config) is not None:
            return Message("Waiting for another task on this guest.")
        return Message("Waiting to retry the start.") if time.monotonic() < self._retry_at_s.get(guest_id, 0.0) else ""

    async def _start(self, task: Task, guest_id: int, config: GuestConfig) -> bool:
        """True if the guest is dealt with, False if the start is retried."""
        power, name, delay_s = self._power[config.kind], self._name(guest_id), 0
        try:
            with self._tasks.expect(guest_id):
                is_up = await power.is_up(guest_id)
                if not self._is_due(guest_id):
                    return True
                if not is_up:
                    await power.power_on(task, guest_id)
                    task.log(f"{name}: started")
                    delay_s = start_delay_s(config)
        except QuireError as error:
            if self._suspended.is_set():
                return False
            self._attempts[guest_id] += 1
            is_temporary = isinstance(error, Unavailable | NoQuorum | OutcomeUnknown | Busy)
            if (is_temporary or await self._missing(config)) and self._attempts[guest_id] < ATTEMPTS:
                task.log(f"{name}: {error.message}")
                self._retry_at_s[guest_id] = time.monotonic() + RETRY_S
                return False
            task.warn(f"{name}: {error.message}")
        self.skip(guest_id)
        await self._pause(delay_s)
        if time.monotonic() - delay_s < self._order_deadline_s:
            self._order_deadline_s = time.monotonic() + ORDER_WAIT_S
        return True

    def _pending(self) -> list[int]:
        """In startup order. The first call with quorum fixes the list; from then on it only shrinks."""
        progress, own = self._progress, self._files.own_ids()
        due = {each for each in own if self._is_wanted(each)}
        if (mode := self._current_mode()) is not self._mode:
            self._mode, self._order_deadline_s = mode, time.monotonic() + ORDER_WAIT_S
        if mode is Mode.QUORUM:
            self._alone_since_s = time.monotonic()
            if progress.pending is None:
                self._ha_deadlines_s = dict.fromkeys(own, time.monotonic() + HA_WAIT_S)
            if progress.pending != due:
                progress.pending = due
                self._save()
        orders = {each: start_order(GuestConfig(main=self._files.settings(each))) for each in due}
        return sorted(due, key=lambda each: (orders[each], each))

    def _current_mode(self) -> Mode:
        if self._rule.quorum.is_present():
            return Mode.QUORUM
        if self._rule.quorum.is_overridden():
            return Mode.OVERRIDDEN
        wait_s = 0 if self._rule.quorum.has_failed_alone() else boot_wait_s(self._files.read(OPTIONS) or b"")
        return Mode.ALONE if time.monotonic() - self._alone_since_s >= wait_s else Mode.WAITING

    def _is_wanted(self, guest_id: int) -> bool:
        progress = self._progress
        if guest_id in progress.skipped or (progress.pending is not None and guest_id not in progress.pending):
            return False
        if self._files.is_unconfirmed_copy():  # the cluster may have put any guest under HA since
            return False
        values = self._files.settings(guest_id)
        return values.get("onboot") == "1" and values.get("template") != "1" and not self._rule.has_ha(guest_id)

    def _is_due(self, guest_id: int) -> bool:
        return not self._suspended.is_set() and self._files.is_here(guest_id) and self._is_wanted(guest_id)

    def _report_skipped(self, task: Task) -> None:
        for guest_id in sorted(set(self._waiting).difference(self._pending(), self._ha_starts)):
            task.log(f"{self._name(guest_id)}: skipped, because it was started, stopped, moved or changed meanwhile")
            self._show(task, guest_id, "")

    def _show(self, task: Task, guest_id: int, message: str) -> None:
        if message == self._waiting.get(guest_id, ""):
            return
        if message:
            self._waiting[guest_id] = message
            task.log(f"{self._name(guest_id)}: {message}")
        else:
            del self._waiting[guest_id]
        self._publish(self._waiting)

    def _name(self, guest_id: int) -> str:
        kind = self._files.kind(guest_id)
        return f"{kind.title if kind else 'Guest'} {guest_id}"

    async def _pause(self, seconds: float) -> bool:
        """False if the daemon is exiting."""
        with contextlib.suppress(TimeoutError):
            async with time_limit(seconds):
                await self._suspended.wait()
        return not self._suspended.is_set()

    def _save(self) -> None:
        draft = self._progress_file.with_suffix(".new")
        try:
            draft.parent.mkdir(parents=True, exist_ok=True)
            draft.touch(0o600)
            draft.write_bytes(b"" if self._progress.is_done else codec.to_json(self._progress))
            draft.replace(self._progress_file)
        except OSError as error:
            log.warning("%s cannot be written: %s", self._progress_file, error.strerror)


def _load(path: Path) -> Progress:
    """An empty file means that all is done, as it did in release 0.2.0."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=Progress)
    except FileNotFoundError:
        return Progress()
    except (OSError, msgspec.MsgspecError):
        return Progress(pending=set())
