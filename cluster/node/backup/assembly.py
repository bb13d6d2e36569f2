"""The backup service: wires up its parts, starts tasks, and recovers from interrupted ones."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable
from functools import partial
from pathlib import Path

from cluster.backup import options
from cluster.backup.options import Given
from cluster.control.backup_requests import RunRestoreTest
from cluster.errors import InvalidInput, NotFound, QuireError, Unavailable, wrong_field
from cluster.guests import unfinished
from cluster.guests.agent import may_freeze
from cluster.guests.keys import Kind
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.access.rights import Rights
from cluster.node.backup.archives import Archives
from cluster.node.backup.file_restore import FileRestore
from cluster.node.backup.locks import BUFFERS, SAVING, BackupLocks, empty
from cluster.node.backup.mail import BackupMail
from cluster.node.backup.permissions import demand_backup
from cluster.node.backup.records import Records
from cluster.node.backup.repositories import Repositories
from cluster.node.backup.restore import Restores
from cluster.node.backup.restore_tests import RestoreTests
from cluster.node.backup.restore_volumes import RestoreVolumes
from cluster.node.backup.runs import Runs
from cluster.node.guests.assembly import Guests
from cluster.node.guests.config.files import Store
from cluster.node.guests.lifecycle.recovery import CUT_OFF
from cluster.node.guests.tasks import Task
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import FailedWithStatus, TaskRunner
from cluster.storage import os_errors
from cluster.storage.names import place_of

CONF_BYTES_MAX = 1 << 20
AGAIN_S = 30.0
JOB_ERRORS = "job errors"  # the only exit status besides OK that some clients wait for
log = logging.getLogger(__name__)


class Backups(NodeService):
    def __init__(
        self,
        node_options: Options,
        store: Store,
        state: Callable[[], ClusterState | None],
        tasks: TaskRunner,
        rights: Rights,
        storages: StorageWatch,
        volumes: NodeVolumes,
        guests: Guests,
    ) -> None:
        self._guests, self._files, self._tasks = guests, guests.files, tasks
        self._rights, self._storages, self.ages = rights, storages, guests.ages
        self._conf = (Path("/etc") if node_options.engine == "corosync" else node_options.state_dir) / "vzdump.conf"
        self._cache = node_options.local_storage / BUFFERS / "files"
        self.archives, self.records = archives, records = Archives(storages, volumes), Records(store)
        self._locks = BackupLocks(guests, archives)
        self.repositories = repositories = Repositories(guests.files.node, store, storages, volumes)
        logs = node_options.log_dir / "vzdump"
        self._runs = Runs(
            guests, store, storages, volumes, rights, state, archives, self._locks, records, repositories, logs
        )
        self._mail = BackupMail(guests.files.node, store, tasks)
        self.restores = Restores(guests, store, rights, archives, self._locks, RestoreVolumes(guests, storages))
        self.restore_tests = RestoreTests(node_options.state_dir / "drills", guests, storages, archives, records)
        self.file_restore = FileRestore(archives, self._cache)
        volumes.freeing.connect(self.file_restore.release)
        guests.recovery.register(unfinished.BACKUP, self._settle)

    def in_force(self, given: Given) -> dict[str, str]:
        """The effective options, with this node's `vzdump.conf` and the storage's settings applied."""
        values, conf = options.checked(given), self._read_conf()[0]
        storage = options.target_of(values, conf).get("storage")
        return options.in_force(values, conf, self._storages.one(storage).properties if storage else {})

    def start(self, given: Given, user: str, pool: frozenset[int] = frozenset()) -> str | None:
        """Returns the UPID, or None if no selected guest is on this node. `pool` has the named pool's guests."""
        values = self.in_force(given)
        if values["stop"] == "1" and self._runs.current:
            self._tasks.stop(self._runs.current)
        guest_ids = self._selected(options.checked(given), user, pool)
        if not guest_ids:
            return None
        wanted = options.options_of(values)
        names_buffer = "storage=" in given.get("fleecing", "")
        for storage in filter(None, (wanted.storage, wanted.buffer_storage if names_buffer else "")):
            self._rights.demand(user, f"/storage/{storage}", "Datastore.AllocateSpace")
        with contextlib.suppress(Unavailable):  # reported by the task, and in the guests' records
            self.archives.storage(wanted.storage or wanted.dumpdir)

        async def work(task: Task) -> None:
            for note in self._read_conf()[1]:
                task.warn(note)
            try:
                reasons = await self._runs.run(task, guest_ids, wanted)
            except QuireError as error:
                await self._mail.send(task, values, error.message)
                raise
            await self._mail.send(task, values, reasons)
            if reasons:
                raise FailedWithStatus(JOB_ERRORS, reasons)

        return self._tasks.start("vzdump", str(guest_ids[0]) if len(guest_ids) == 1 else "", user, work)

    def report_failure(self, given: Given, user: str, failure: QuireError) -> str:
        """Turns a job's run that cannot start into a failed task, and mails its report. Returns the UPID."""

        async def work(task: Task) -> None:
            await self._mail.send(task, {**options.DEFAULTS, **self._read_conf()[0], **given}, failure.message)
            raise failure

        return self._tasks.start("vzdump", "", user, work)

    def start_restore_test(self, request: RunRestoreTest) -> str:
        """Starts a restore test and returns its UPID."""
        self._files.find(request.vmid)
        good = self.records.of(request.vmid).good
        if not (volume := request.volume or (good.volid if good else "")):
            raise NotFound(Message("Guest {vmid} has no backup yet.", vmid=request.vmid))
        if place_of(self.archives.locate(volume)[1]).guest != request.vmid:
            raise wrong_field("volume", f"must be a backup of guest {request.vmid}")
        demand_backup(self._rights, request.user, volume)
        work = partial(self.restore_tests.run, request=request, volume=volume)
        return self._tasks.start("vzdrill", str(request.vmid), request.user, work)

    async def watch(self) -> None:
        while True:
            try:
                await self.restore_tests.recover()
                break
            except QuireError as error:
                log.warning("Cannot clean up after a restore test yet: %s", error.message)
                await asyncio.sleep(AGAIN_S)
        if self._cache.exists():
            await empty(self._cache)
        await self.file_restore.watch()

    def _selected(self, values: Given, user: str, pool: frozenset[int]) -> list[int]:
        """A named guest that does not exist stays selected, so that the task reports it."""
        here, every, rights = self._files.node, self._files.ids(), self._rights
        if named := options.ids_of(values.get("vmid", "")):
            rights.demand_on_each(user, (f"/vms/{each}" for each in named), "VM.Backup")
        elif values.get("all") == "1" or values.get("exclude") or "pool" in values:
            chosen = (pool if "pool" in values else every.keys()) - set(options.ids_of(values.get("exclude", "")))
            lasting = (each for each in chosen if each in every and not self._files.is_temporary(each))
            named = sorted(each for each in lasting if rights.may(user, f"/vms/{each}", "VM.Backup"))
        elif values.get("stop") != "1":
            raise InvalidInput("No guests are selected.", fields={"vmid": "is required unless all or pool is given"})
        return [each for each in named if every.get(each, (here,))[0] == here and values.get("node", here) == here]

    def _read_conf(self) -> tuple[dict[str, str], list[str]]:
        try:
            with self._conf.open("rb") as file:
                return options.read_conf(file.read(CONF_BYTES_MAX))
        except FileNotFoundError:
            return {}, []
        except OSError as error:
            raise os_errors.unavailable(error, self._conf) from None

    async def _settle(self, task: Task, guest_id: int) -> str:
        """Cleans up after an interrupted operation, and describes the result."""
        config = self._files.here(guest_id).config
        work, backups = unfinished.get(config, unfinished.BACKUP), self._guests.hypervisor.backups
        if work == unfinished.LIVE:
            self.restores.resume(guest_id, task.user)
            return "The restore continues in a separate task."
        if work == SAVING and config.kind is Kind.MACHINE and may_freeze(config.main):
            with contextlib.suppress(NotFound):
                await backups.thaw(guest_id)
        await self._locks.release(task, guest_id)
        if work != SAVING:
            return f"The interrupted restore of guest {guest_id} was cleaned up."
        await self._locks.tidy(task, guest_id, unfinished.get(config, unfinished.ARCHIVE))
        good = self.records.of(guest_id).good
        if good is None or good.upid != task.upid:
            await self._runs.note_failure(task, guest_id, CUT_OFF)
        return Message("Guest {guest_id} was unlocked.", guest_id=guest_id)
