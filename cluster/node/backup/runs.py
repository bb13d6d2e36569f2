"""Runs vzdump: backs up guests in sequence, then writes each one's record and log, and prunes. One run at a time."""

from __future__ import annotations

import asyncio
import contextlib
import os
import time
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from cluster.backup import contents, retention
from cluster.backup.options import BackupOptions, notes_of
from cluster.backup.record import FAILED, Failure, Good
from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.guests import unfinished
from cluster.guests.keys import Kind
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.node.access.rights import Rights
from cluster.node.backup import pruning
from cluster.node.backup.archives import Archive, Archives
from cluster.node.backup.guest_backup import GuestBackup
from cluster.node.backup.locks import BUFFERS, SAVING, BackupLocks, empty
from cluster.node.backup.permissions import check_protectable
from cluster.node.backup.records import Records
from cluster.node.backup.repositories import Repositories
from cluster.node.guests.assembly import Guests
from cluster.node.guests.config.files import Found, Store, firewall_path
from cluster.node.guests.tasks import Task
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage.definition import REPOSITORY
from cluster.storage.names import BACKUP_TIME, folder_of, place_of

FAILURES_NAMED = 100  # in the task's status; its log has the others
HOOK_S = 6 * 3600.0
ACTIVATION_S = 45
ENDINGS = {"": "tar", "gzip": "tar.gz", "lzo": "tar.lzo", "zstd": "tar.zst"}


@dataclass
class _GuestTask:
    """One guest's part of a task, whose log is also stored with its backup. Progress spans `share` from `before`."""

    task: Task
    before: float
    share: float
    lines: list[str] = field(default_factory=list)
    hook_words: list[str] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)
    unpruned: list[str] = field(default_factory=list)  # the run's new backups whose pruning waits for its end

    @property
    def upid(self) -> str:
        return self.task.upid

    @property
    def user(self) -> str:
        return self.task.user

    def log(self, line: str) -> None:
        self.lines.append(f"{time.strftime('%Y-%m-%d %H:%M:%S')} INFO: {line}")
        self.task.log(line if line.startswith("ERROR:") else f"INFO: {line}")

    def warn(self, line: str) -> None:
        self.lines.append(f"{time.strftime('%Y-%m-%d %H:%M:%S')} WARN: {line}")
        self.task.warn(line)

    def step(self, name: str, fraction: float) -> None:
        self.task.step(name, self.before + self.share * fraction)


class Runs:
    def __init__(
        self,
        guests: Guests,
        store: Store,
        storages: StorageWatch,
        volumes: NodeVolumes,
        rights: Rights,
        state: Callable[[], ClusterState | None],
        archives: Archives,
        locks: BackupLocks,
        records: Records,
        repositories: Repositories,
    ) -> None:
        self._guests, self._files, self._store, self._storages = guests, guests.files, store, storages
        self._volumes, self._rights, self._state = volumes, rights, state
        self._archives, self._locks, self._records = archives, locks, records
        self._turn, self._hooks = asyncio.Lock(), ProcessPool()
        self._repositories = repositories
        self.current = ""  # the UPID of the running backup task

    async def run(self, task: Task, guest_ids: Sequence[int], options: BackupOptions) -> None:
        """Raises TaskFailed at the end if any guest failed."""
        whole, failures = _GuestTask(task, 0, 1), {}
        try:
            async with self._in_turn(task, options):
                for phase in ("job-init", "job-start"):
                    await self._hook(whole, options, phase)
                await self._storages.refresh(options.storage)
                if options.script:
                    await self._await_active(options.storage)
                for number, guest_id in enumerate(guest_ids):
                    part = _GuestTask(task, number / len(guest_ids), 1 / len(guest_ids), unpruned=whole.unpruned)
                    if reason := await self._attempt(part, guest_id, options):
                        failures[guest_id] = reason
                    await asyncio.sleep(0)  # an ID without a guest fails without waiting for anything
                guest_ids = ()
                await self._prune_repository(whole, options)
                await self._hook(whole, options, "job-end")
        except QuireError as error:
            for guest_id in guest_ids:
                await self.note_failure(task, guest_id, error.message)
            await self._last_hook(whole, options, "job-abort")
            raise
        whole.log(f"Backup job finished {'with errors' if failures else 'successfully'}")
        if failures:
            raise TaskFailed(
                joined(
                    Message("Backup of VM {guest_id} failed - {reason}", guest_id=each, reason=reason)
                    for each, reason in list(failures.items())[:FAILURES_NAMED]
                )
            )

    async def note_failure(self, task: Task, guest_id: int, reason: str) -> None:
        await self._records.note(task, guest_id, failure=Failure(int(time.time()), self._files.node, reason, task.upid))

    @contextlib.asynccontextmanager
    async def _in_turn(self, task: Task, options: BackupOptions) -> AsyncIterator[None]:
        if self._turn.locked():
            task.log("Waiting for another backup on this node.")
        try:
            async with time_limit(options.lock_wait_s):
                await self._turn.acquire()
        except TimeoutError:
            raise TaskFailed(Message("Timed out waiting for another backup on this node.")) from None
        self.current = task.upid
        try:
            yield
        finally:
            self.current = ""
            self._turn.release()

    async def _await_active(self, storage: str) -> None:
        """A hook script may just have mounted the storage's disk."""
        for _ in range(ACTIVATION_S):
            if (state := self._storages.state(storage)) is None or state.active:
                return
            await asyncio.sleep(1)

    async def _prune_repository(self, task: _GuestTask, options: BackupOptions) -> None:
        """Once for each run, because restic needs the repository to itself for this."""
        if task.unpruned:
            try:
                with self._archives.open(options.storage, options.stall_s, options.ionice) as archive:
                    await pruning.prune_after(
                        task, archive, self._records, self._guests.ages, task.unpruned, options.keep
                    )
            except QuireError as error:
                task.warn(f"Pruning is left to the next run. {error.message}")

    async def _attempt(self, task: _GuestTask, guest_id: int, options: BackupOptions) -> str:
        """Returns the error, if any."""
        if (node := self._files.ids().get(guest_id, (self._files.node,))[0]) != self._files.node:
            task.log(f"VM {guest_id} has moved to {node} and is skipped.")
            return ""

        async def work() -> None:
            await self._check_uncontested(self._files.here(guest_id))
            if options.storage:
                await self._repositories.prepare(options.storage, task.user)
            with self._archives.open(options.storage or options.dumpdir, options.stall_s, options.ionice) as archive:
                is_restic = REPOSITORY in archive.storage.properties  # restic cannot deduplicate compressed data
                wanted = replace(options, compress="") if is_restic else options
                await self._back_up(task, self._files.here(guest_id), wanted, archive)

        try:
            async with self._guests.operations.turn(task, guest_id):
                await work()
        except QuireError as error:
            task.log(f"ERROR: Backup of VM {guest_id} failed - {error.message}")
            await self.note_failure(task, guest_id, error.message)
            await self._last_hook(task, options, "backup-abort")
            return error.message
        return ""

    async def _check_uncontested(self, found: Found) -> None:
        """While another host writes the disks, a backup is inconsistent, and retention would delete good ones."""
        if not self._files.is_contested(found.config):
            return
        power = self._guests.power if found.kind is Kind.MACHINE else self._guests.containers.power
        if not await power.is_up(found.guest_id):
            raise TaskFailed(Message("This node's former cluster may be running the guest. Check that, and arm HA."))

    async def _back_up(self, task: _GuestTask, found: Found, options: BackupOptions, archive: Archive) -> None:
        guest_id, started_s = found.guest_id, time.monotonic()
        task.log(f"Starting Backup of VM {guest_id} ({found.kind.value})")
        task.step(f"{found.kind.title} {guest_id}", 0)
        folder = await archive.do("prepare", guest=guest_id)
        listed, began_s = await archive.do("list", guest=guest_id), time.time()
        before = [each for each in listed if each["kind"] == found.kind.value]
        self._check_limits(task, options, archive, before)
        name, title = _free_name(found, options, began_s, before), found.config.main.get(found.kind.name_key, "")
        pruning.observe(self._guests.ages, archive.storage.name, guest_id, listed, name)
        place = place_of(name)
        task.hook_words = [options.mode, str(guest_id)]
        task.environment = {
            "VMTYPE": found.kind.value,
            "HOSTNAME": title,
            "TARGET": f"{folder}/{place.file}",
            "LOGFILE": f"{folder}/{place.file.removesuffix(place.format)}log",
        }
        await self._hook(task, options, "backup-start")
        state = self._state()
        about = {"cluster": state and state.name or "standalone node", "node": found.node, "vmid": guest_id}
        notes = notes_of(options.notes_template, guestname=title, **about)
        # Scripts take the last word of the only line that names the archive.
        task.log(
            f"creating vzdump archive '{archive.volid(name) if archive.is_restic else task.environment['TARGET']}'"
        )
        try:
            written = await self._write(task, guest_id, options, archive, name, folder, before, notes)
        except BaseException:
            await self._locks.tidy(task, guest_id, archive.storage.name)
            raise
        seconds = round(time.monotonic() - started_s)
        good = Good(
            int(began_s), archive.volid(name), found.node, seconds, written["size"], written["written"], task.upid
        )
        await self._records.note(task, guest_id, good=good, failure=None)
        task.log(f"{written['written'] / (1 << 20):.1f} MiB written")
        task.log(f"Finished Backup of VM {guest_id} ({time.strftime('%H:%M:%S', time.gmtime(seconds))})")
        await self._finish(task, options, archive, name)

    async def _write(
        self,
        task: _GuestTask,
        guest_id: int,
        options: BackupOptions,
        archive: Archive,
        name: str,
        folder: str,
        before: list[dict[str, Any]],
        notes: str,
    ) -> Any:
        directory = options.tmpdir or self._storages.one(options.buffer_storage).path
        if not directory:
            reason = Message(
                "Storage {name} cannot hold the backup's buffer. Choose a directory.", name=options.buffer_storage
            )
            raise TaskFailed(reason)
        buffer, record = f"{directory}/{BUFFERS}/{guest_id}", self._records.of(guest_id)
        is_suspect = (
            record.drill and record.drill.outcome == FAILED and record.good and record.drill.time >= record.good.time
        )
        filled: dict[str, str] = {
            folder: Message(
                "{name} is full. Delete backups there, or reduce the retention.", name=archive.storage.name
            ),
            buffer: Message(
                "The buffer in {directory} is full. Use a fleecing storage with more free space.", directory=directory
            ),
        }
        note = {unfinished.BACKUP: SAVING, unfinished.ARCHIVE: archive.storage.name, unfinished.BUFFER: buffer}
        async with self._locks.locked(task, guest_id, note) as config:
            await empty(Path(buffer), again=True)
            for key in contents.skipped_disks(config):
                task.log(f"{key} is excluded from the backup.")
            firewall = self._store.tree.read(firewall_path(guest_id)) or b""
            backup = GuestBackup(
                guests=self._guests,
                volumes=self._volumes,
                locks=self._locks,
                task=task,
                guest_id=guest_id,
                config=config,
                options=options,
                archive=archive,
                name=name,
                texts={"config": contents.saved_text(config), "firewall": firewall.decode(errors="replace")},
                buffer=buffer,
                bases=[] if is_suspect else [each["name"] for each in reversed(before)],
                filled=filled,
                progress=lambda share: task.step(f"{config.kind.title} {guest_id}", share),
                hook=lambda phase: self._hook(task, options, phase),
            )
            written = await (backup.machine() if config.kind is Kind.MACHINE else backup.container())
            if archive.is_restic and config.kind is Kind.MACHINE:
                if await self._guests.power.is_up(guest_id):  # it would keep filling the buffer during the upload
                    with contextlib.suppress(NotFound):
                        await self._guests.hypervisor.backups.end(guest_id)
                await empty(Path(buffer))
            await _complete(task, archive, name, notes, options.protected, {folder: filled[folder]})
            return written

    async def _finish(self, task: _GuestTask, options: BackupOptions, archive: Archive, name: str) -> None:
        """A failure here is only a warning: the backup is good."""
        try:
            if options.remove and retention.read_retention(options.keep):
                if archive.is_restic:
                    task.unpruned.append(name)
                else:
                    await pruning.prune_after(task, archive, self._records, self._guests.ages, [name], options.keep)
            await self._hook(task, options, "backup-end")
            await archive.do("keep_log", name=name, lines=task.lines)
            await self._hook(task, options, "log-end")
        except QuireError as error:
            task.warn(error.message)

    def _check_limits(self, task: Task, options: BackupOptions, archive: Archive, before: pruning.Rows) -> None:
        if options.protected:
            check_protectable(self._rights, task.user, archive.storage, before)
        limit = sum(retention.read_retention(options.keep).values())
        if not options.remove and not options.protected and 0 < limit <= sum(not each["protected"] for each in before):
            raise Conflict(
                Message(
                    "There is a limit of {limit} backups. Delete one, or enable pruning for this backup.", limit=limit
                )
            )

    async def _hook(self, task: _GuestTask, options: BackupOptions, phase: str) -> None:
        if not options.script:
            return
        environment = {"PATH": os.environ.get("PATH", os.defpath), "STOREID": options.storage, **task.environment}
        if phase != "job-init":
            environment["DUMPDIR"] = options.dumpdir or folder_of(self._storages.one(options.storage), "backup")
        ran = await self._hooks.run(options.script, phase, *task.hook_words, timeout_s=HOOK_S, environment=environment)
        for line in (*ran.text.splitlines(), *ran.stderr.splitlines()):
            task.log(line)
        if ran.status:
            raise TaskFailed(f"The hook script {options.script} failed in phase {phase}.")

    async def _last_hook(self, task: _GuestTask, options: BackupOptions, phase: str) -> None:
        try:
            await self._hook(task, options, phase)
        except QuireError as error:
            task.warn(error.message)


async def _complete(
    task: Task, archive: Archive, name: str, notes: str, protected: bool, filled: dict[str, str]
) -> None:
    """Store a written backup with its notes and protection. Without the protection, the next run could prune it."""
    if archive.is_restic:
        await archive.do(
            "upload", lambda _: task.log(pruning.WAITING), filled, name=name, notes=notes, protected=protected
        )
    elif notes or protected:
        try:
            await archive.do("describe", name=name, notes=notes, protected=protected)
        except QuireError as error:
            if protected:
                raise TaskFailed(
                    Message(
                        "{volume} was written, but could not be protected: {reason}",
                        volume=archive.volid(name),
                        reason=error.message,
                    )
                ) from None
            task.warn(error.message)


def _free_name(found: Found, options: BackupOptions, now_s: float, before: pruning.Rows) -> str:
    """Two backups from the same second would share a log file."""
    taken = {each["name"].partition(".")[0] for each in before}
    stems = (
        f"backup/vzdump-{found.kind.value}-{found.guest_id}-{time.strftime(BACKUP_TIME, time.localtime(now_s + later))}"
        for later in range(len(taken) + 1)
    )
    ending = "disks" if found.kind is Kind.MACHINE else ENDINGS[options.compress]
    return f"{next(each for each in stems if each not in taken)}.{ending}"
