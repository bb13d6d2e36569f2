"""Runs vzdump: backs up guests in sequence, then writes each one's record and log, and prunes. One run at a time."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from cluster.backup import contents, retention
from cluster.backup.options import BackupOptions, notes_of
from cluster.backup.record import FAILED, Failure, Good
from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.guests import snapshots, unfinished
from cluster.guests.keys import Kind
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.node.access.rights import Rights
from cluster.node.backup import pruning
from cluster.node.backup.archives import LOOK_S, Archive, Archives
from cluster.node.backup.guest_backup import GuestBackup, mode_of
from cluster.node.backup.hook_script import HookScript
from cluster.node.backup.locks import BUFFERS, SAVING, BackupLocks, empty
from cluster.node.backup.permissions import check_protectable
from cluster.node.backup.records import Records
from cluster.node.backup.repositories import Repositories
from cluster.node.backup.run_log import RunLog, timestamp
from cluster.node.guests.assembly import Guests
from cluster.node.guests.config.files import Found, Store, firewall_path
from cluster.node.guests.runtime.hibernation import SUSPENDED
from cluster.node.guests.tasks import Task
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage.backups.damage import SAMPLE_LABEL, log_path
from cluster.storage.definition import REPOSITORY
from cluster.storage.names import BACKUP_TIME, folder_of, place_of

FAILURES_NAMED = 100  # in an alert or a mail; the task's log has the others
ACTIVATION_S = 45
ENDINGS = {"": "tar", "gzip": "tar.gz", "lzo": "tar.lzo", "zstd": "tar.zst"}


@dataclass
class _Attempt:
    """One guest's backup. It gets the `archive` and the new volume's `name` once the storage has responded."""

    guest_id: int
    log: RunLog
    hook: HookScript
    unpruned: list[str]  # the run's new backups whose pruning waits for its end
    resources: contextlib.ExitStack
    archive: Archive | None = None
    name: str = ""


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
        log_folder: Path,
    ) -> None:
        self._guests, self._files, self._store, self._storages = guests, guests.files, store, storages
        self._volumes, self._rights, self._state = volumes, rights, state
        self._archives, self._locks, self._records = archives, locks, records
        self._turn, self._hooks = asyncio.Lock(), ProcessPool()
        self._repositories, self._log_folder = repositories, log_folder
        self._recent = deque[tuple[str, str]](maxlen=64)  # storage and name; a failed backup leaves only its log
        self.current = ""  # the UPID of the running backup task

    async def run(self, task: Task, guest_ids: Sequence[int], options: BackupOptions) -> str:
        """Returns the errors of the guests that failed. Raises a QuireError if the job itself fails."""
        log, waiting, unpruned, failures = RunLog(task), deque(guest_ids), list[str](), list[str]()
        hook = HookScript(options.script, self._hooks, log, {"STOREID": options.storage})
        if options.dumpdir:
            hook.variables["DUMPDIR"] = options.dumpdir
        try:
            async with self._in_turn(task, options), self._job_phases(hook, options):
                for number, guest_id in enumerate(guest_ids):
                    part = RunLog(task, number / len(guest_ids), 1 / len(guest_ids))
                    own = replace(hook, task=part, variables={**hook.variables}, words=[options.mode, str(guest_id)])
                    with contextlib.ExitStack() as resources:
                        attempt = _Attempt(guest_id, part, own, unpruned, resources)
                        failures.append(await self._attempt(attempt, options))
                    waiting.popleft()
                    await asyncio.sleep(0)  # an ID without a guest fails without waiting for anything
                await self._prune_repository(log, unpruned, options)
        except QuireError as error:
            log.error(f"Backup job failed - {error.message}")
            for guest_id in waiting:
                await self.note_failure(task, guest_id, error.message)
            raise
        log.log(f"Backup job finished {'with errors' if any(failures) else 'successfully'}")
        return joined([*filter(None, failures)][:FAILURES_NAMED])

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

    @contextlib.asynccontextmanager
    async def _job_phases(self, hook: HookScript, options: BackupOptions) -> AsyncIterator[None]:
        await hook.run("job-init")
        if options.script and options.storage:
            hook.variables["DUMPDIR"] = folder_of(self._storages.one(options.storage), "backup")
        try:
            await hook.run("job-start")
            await self._storages.refresh(options.storage)
            if options.script:
                await self._await_active(options.storage)
            yield
            await hook.run("job-end")
        except BaseException:
            await hook.notify("job-abort")
            raise

    async def _await_active(self, storage: str) -> None:
        """A hook script may just have mounted the storage's disk."""
        for _ in range(ACTIVATION_S):
            if (state := self._storages.state(storage)) is None or state.active:
                return
            await asyncio.sleep(1)

    async def _prune_repository(self, task: Task, unpruned: list[str], options: BackupOptions) -> None:
        """Once for each run, because restic needs the repository to itself for this."""
        if unpruned:
            try:
                with self._archives.open(options.storage, options.stall_s, options.ionice) as archive:
                    await pruning.prune_after(task, archive, self._records, self._guests.ages, unpruned, options.keep)
            except QuireError as error:
                task.warn(f"Pruning is left to the next run. {error.message}")

    async def _attempt(self, attempt: _Attempt, options: BackupOptions) -> str:
        """Returns the error, if any."""
        guest_id, log, started_s = attempt.guest_id, attempt.log, time.monotonic()
        if (node := self._files.ids().get(guest_id, (self._files.node,))[0]) != self._files.node:
            log.log(f"VM {guest_id} has moved to {node} and is skipped.")
            return ""
        try:
            async with self._guests.operations.turn(log, guest_id):
                await self._open_and_back_up(attempt, options)
        except QuireError as error:
            await self.note_failure(log, guest_id, error.message)
            return await self._abort(attempt, error.message)
        except BaseException as error:
            await self._abort(attempt, "stopped" if isinstance(error, asyncio.CancelledError) else "internal error")
            raise
        else:
            seconds = round(time.monotonic() - started_s)
            log.log(f"Finished Backup of VM {guest_id} ({time.strftime('%H:%M:%S', time.gmtime(seconds))})")
            log.log(f"Backup finished at {timestamp()}")
            return ""
        finally:
            await self._end_log(attempt)

    async def _abort(self, attempt: _Attempt, reason: str) -> str:
        failure = Message("Backup of VM {guest_id} failed - {reason}", guest_id=attempt.guest_id, reason=reason)
        attempt.log.error(failure)
        if attempt.archive is not None:
            attempt.archive.stall_s = min(attempt.archive.stall_s, LOOK_S)  # it may have stalled already
        attempt.log.log(f"Failed at {timestamp()}")
        await attempt.hook.notify("backup-abort")
        return failure

    async def _end_log(self, attempt: _Attempt) -> None:
        """If the storage cannot take the log, the hook script gets the node's copy."""
        own_copy, lines = attempt.log.file, attempt.log.close()
        try:
            if attempt.archive is not None:
                await attempt.archive.do("keep_log", name=attempt.name, lines=lines)
        except QuireError as error:
            attempt.log.warn(f"Cannot store the log file. {error.message}")
            attempt.hook.variables["LOGFILE"] = str(own_copy or "")
        await attempt.hook.notify("log-end")

    async def _open_and_back_up(self, attempt: _Attempt, options: BackupOptions) -> None:
        found, log = self._files.here(attempt.guest_id), attempt.log
        log.copy_to(self._log_folder / f"{found.kind.value}-{found.guest_id}.log")
        log.log(f"Starting Backup of VM {found.guest_id} ({found.kind.value})")
        log.log(f"Backup started at {timestamp()}")
        log.step(f"{found.kind.title} {found.guest_id}", 0)
        attempt.hook.variables |= {"VMTYPE": found.kind.value, "HOSTNAME": _host_name(found)}
        attempt.hook.variables["LOGFILE"] = str(log.file or "")
        await self._check_uncontested(found)
        if options.storage:
            await self._repositories.prepare(options.storage, log.user)
        opening = self._archives.open(options.storage or options.dumpdir, options.stall_s, options.ionice)
        archive = attempt.resources.enter_context(opening)
        is_restic = REPOSITORY in archive.storage.properties  # restic cannot deduplicate compressed data
        await self._back_up(attempt, replace(options, compress="") if is_restic else options, archive)

    async def _is_up(self, found: Found) -> bool:
        power = self._guests.power if found.kind is Kind.MACHINE else self._guests.containers.power
        return await power.is_up(found.guest_id)

    async def _check_uncontested(self, found: Found) -> None:
        """While another host writes the disks, a backup is inconsistent, and retention would delete good ones."""
        if self._files.is_contested(found.config) and not await self._is_up(found):
            raise TaskFailed(Message("This node's former cluster may be running the guest. Check that, and arm HA."))

    async def _back_up(self, attempt: _Attempt, options: BackupOptions, archive: Archive) -> None:
        guest_id, task, started_s = attempt.guest_id, attempt.log, time.monotonic()
        folder = await archive.do("prepare", guest=guest_id)
        listed, began_s = await archive.do("list", guest=guest_id), time.time()
        found = self._files.here(guest_id)
        before = [each for each in listed if each["kind"] == found.kind.value]
        self._check_limits(task, options, archive, before)
        recent = (name for storage, name in self._recent if storage == archive.storage.name)
        name = _free_name(found, options, began_s, [*recent, *(each["name"] for each in before)])
        self._recent.append((archive.storage.name, name))
        attempt.archive, attempt.name = archive, name
        pruning.observe(self._guests.ages, archive.storage.name, guest_id, listed, name)
        target = f"{folder}/{place_of(name).file}"
        attempt.hook.variables |= {"TARGET": target, "LOGFILE": str(log_path(Path(target)))}
        await self._start(attempt, options)
        state = self._state()
        about = {"cluster": state and state.name or "standalone node", "node": found.node, "vmid": guest_id}
        guest_name = found.config.main.get(found.kind.name_key, f"VM {guest_id}")
        notes = notes_of(options.notes_template, guestname=guest_name, **about)
        # Scripts take the last word of the only line that names the archive. `damage.py` reads this line and the size.
        task.log(f"creating vzdump archive '{archive.volid(name) if archive.is_restic else target}'")
        try:
            written = await self._write(attempt, options, archive, folder, before, notes)
        except BaseException:
            await attempt.hook.restart_phase("post-restart")
            await self._locks.tidy(task, guest_id, archive.storage.name)
            raise
        seconds = round(time.monotonic() - started_s)
        good = Good(
            int(began_s), archive.volid(name), found.node, seconds, written["size"], written["written"], task.upid
        )
        await self._records.note(task, guest_id, good=good, failure=None)
        task.log(f"{written['written'] / (1 << 20):.1f} MiB written")
        if "sample" in written:
            task.log(f"{SAMPLE_LABEL}: {written['sample']}")
        if options.storage and not name.endswith(".tar.zst"):  # community-scripts expect one line with this ending
            task.log(f"volume ID: {archive.volid(name)}")
        if options.remove and retention.read_retention(options.keep):
            if archive.is_restic:
                attempt.unpruned.append(name)
            else:
                await pruning.prune_after(task, archive, self._records, self._guests.ages, [name], options.keep)
        await attempt.hook.run("backup-end")

    async def _start(self, attempt: _Attempt, options: BackupOptions) -> None:
        """`backup-start` runs before the guest is locked, so that the script can change it."""
        found = self._files.here(attempt.guest_id)
        is_up = await self._is_up(found)
        attempt.log.log(f"status = {'running' if is_up else 'stopped'}")
        async with self._guests.operations.mutex(attempt.guest_id):
            snapshots.check_unlocked(self._files.here(attempt.guest_id).config, SUSPENDED)
        mode = await mode_of(self._guests, self._volumes, found, options.mode) if is_up else "stop"
        attempt.log.log(f"backup mode: {mode}")
        attempt.hook.words = [mode, str(attempt.guest_id)]
        await attempt.hook.run("backup-start")

    async def _write(
        self, attempt: _Attempt, options: BackupOptions, archive: Archive, folder: str, before: pruning.Rows, notes: str
    ) -> Any:
        guest_id, task, name = attempt.guest_id, attempt.log, attempt.name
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
                hook=attempt.hook,
            )
            try:
                written = await (backup.machine() if config.kind is Kind.MACHINE else backup.container())
            except BaseException:
                await attempt.hook.restart_phase("pre-restart")  # releasing the lock resumes the guest
                raise
            if archive.is_restic and config.kind is Kind.MACHINE:
                if await self._guests.power.is_up(guest_id):  # it would keep filling the buffer during the upload
                    with contextlib.suppress(NotFound):
                        await self._guests.hypervisor.backups.end(guest_id)
                await empty(Path(buffer))
            await _complete(task, archive, name, notes, options.protected, {folder: filled[folder]})
            return written

    def _check_limits(self, task: Task, options: BackupOptions, archive: Archive, before: pruning.Rows) -> None:
        if options.protected:
            check_protectable(self._rights, task.user, archive.storage, before)
        limit = sum(retention.read_retention(options.keep).values())
        counted = sum(not each["protected"] and not each["damaged"] for each in before)
        if not options.remove and not options.protected and 0 < limit <= counted:
            raise Conflict(
                Message(
                    "There is a limit of {limit} backups. Delete one, or enable pruning for this backup.", limit=limit
                )
            )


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


def _host_name(found: Found) -> str:
    return found.config.main.get(found.kind.name_key, "" if found.kind is Kind.MACHINE else f"CT{found.guest_id}")


def _free_name(found: Found, options: BackupOptions, now_s: float, names: Sequence[str]) -> str:
    """Two backups from the same second would share a log file."""
    taken = {each.partition(".")[0] for each in names}
    stems = (
        f"backup/vzdump-{found.kind.value}-{found.guest_id}-{time.strftime(BACKUP_TIME, time.localtime(now_s + later))}"
        for later in range(len(taken) + 1)
    )
    ending = "disks" if found.kind is Kind.MACHINE else ENDINGS[options.compress]
    return f"{next(each for each in stems if each not in taken)}.{ending}"
