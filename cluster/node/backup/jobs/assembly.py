"""The job service: runs the rounds of the backup and realm sync schedulers, and backup jobs on request."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace

from cluster.alerts.condition import Condition
from cluster.backup.job_file import RECIPIENTS, STORE, Job
from cluster.backup.options import PARAMETERS
from cluster.control.backup_requests import RunRestoreTest
from cluster.control.job_requests import NodeRun
from cluster.control.line import Line
from cluster.deadline import wait_for_event
from cluster.errors import Conflict, NoQuorum, NotFound, QuireError
from cluster.membership import roles
from cluster.message import Message, joined
from cluster.model import TaskState
from cluster.node.access.rights import Rights
from cluster.node.backup.assembly import Backups
from cluster.node.backup.jobs.changes import JobChanges
from cluster.node.backup.jobs.config_backup import ConfigBackups
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.backup.jobs.overview import Overview
from cluster.node.backup.jobs.scheduler import LOOK_S, Scheduler
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.migration.calls import Answer, call
from cluster.node.options import Options
from cluster.node.peer_lines import JobWanted, OpenLine
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

STORE_TASK = "storedump"
FOLLOWED_TASKS = ("vzdump", "vzdrill", STORE_TASK, "auth-realm-sync")

log = logging.getLogger(__name__)


class Jobs(NodeService):
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        tasks: TaskRunner,
        rights: Rights,
        storages: StorageWatch,
        guest_files: GuestFiles,
        open_line: OpenLine,
        backups: Backups,
        is_shutting_down: Callable[[], bool],
        sync_realms: Callable[[], Awaitable[None]],
    ) -> None:
        self._options, self._store, self._open_line = options, store, open_line
        self._is_shutting_down, self._sync_realms = is_shutting_down, sync_realms
        config_backups = ConfigBackups(options, store, storages, backups.ages)
        self._work = BackupWork(options.name, tasks, storages, backups, config_backups)
        self.files = JobFiles(ApiStore(store), guest_files)
        self.changes = JobChanges(self.files, rights, storages)
        self.overview = Overview(self.files, self._nodes, time.time)
        self._scheduler = Scheduler(options.name, self.files, self._work, options.state_dir / "jobs.json", time.time)
        self._news = asyncio.Event()
        tasks.state_changed.connect(self._task_changed)

    def conditions(self) -> tuple[Condition, ...]:
        return self._scheduler.conditions

    def look_soon(self) -> None:
        self._news.set()

    async def watch(self) -> None:
        """Runs the scheduler at each full minute, and after a relevant change."""
        try:
            while True:
                self._news.clear()
                time.tzset()  # the host's time zone may have changed
                for kind, look in (("backup", self._scheduler.look), ("realm sync", self._sync_realms)):
                    if self._is_writable() and not self._is_shutting_down():
                        try:
                            await look()
                        except QuireError as error:
                            log.warning("Cannot store the results of the %s jobs yet: %s", kind, error.message)
                await wait_for_event(self._news, LOOK_S - time.time() % LOOK_S)
        finally:
            await self._work.config_backups.close()

    async def run_everywhere(self, job_id: str, user: str) -> list[NodeRun]:
        """A node that cannot start the job does not affect the others. Raises NotFound, Forbidden."""
        self.changes.demand_run(job := self.files.job(job_id), user)

        async def on(node: str) -> NodeRun:
            try:
                if node == self._options.name:
                    return {"node": node, "upid": await self._run_here(job_id, user)}
                return {"node": node, "upid": await call(self._open_line, node, JobWanted(job_id, user))}
            except QuireError as error:
                return {"node": node, "error": error.message}

        return [row for row in await asyncio.gather(*map(on, self.overview.nodes_of(job))) if row.get("upid") != ""]

    def line_for(self, wanted: JobWanted) -> Line:
        """For an authenticated member that has already checked the user's permissions."""
        return Answer(self._run_here(wanted.job_id, wanted.user))

    async def _run_here(self, job_id: str, user: str) -> str:
        if not self._is_writable():
            raise NoQuorum(Message("The configuration on {name} is read-only.", name=self._options.name))
        if self._is_shutting_down():
            raise Conflict(Message("{name} is shutting down.", name=self._options.name))
        self.look_soon()
        return self._scheduler.run(self.files.job(job_id), user)

    def _is_writable(self) -> bool:
        return self._store.is_open and self._store.replica.writable

    def _nodes(self) -> list[str]:
        """In a simulated cluster only this node runs jobs."""
        members = () if self._options.engine == "simulated" else self._store.nodes()
        names = (each.name for each in members if not roles.is_witness(self._store.tree, each.name))
        return sorted(names) or [self._options.name]

    def _task_changed(self, what: TaskState) -> None:
        if what.end_time_s is not None and what.type in FOLLOWED_TASKS:
            self.look_soon()


class BackupWork:
    """Starts the tasks of a job on this node."""

    def __init__(
        self, name: str, tasks: TaskRunner, storages: StorageWatch, backups: Backups, config_backups: ConfigBackups
    ) -> None:
        self._name, self._tasks, self._storages = name, tasks, storages
        self._backups, self.config_backups = backups, config_backups

    def back_up(self, job: Job, guest_ids: list[int], user: str) -> list[str]:
        values = {key: value for key, value in job.parameters.items() if key in PARAMETERS}

        async def save_store(task: TaskContext) -> None:
            await self.config_backups.save(task, self._backups.in_force(values), job.values.get(RECIPIENTS, ""))

        saves_store = job.is_on(STORE) and not self._storages.is_witness()
        upids = [self._tasks.start(STORE_TASK, "", user, save_store)] if saves_store else []
        if guest_ids and (upid := self._save_guests(values | {"vmid": ",".join(map(str, guest_ids))}, user)):
            upids.append(upid)
        return upids

    def start_restore_test(self, guest_id: int) -> str:
        good = self._backups.records.of(guest_id).good
        is_from_elsewhere = good is not None and good.node != self._name
        if good is not None and is_from_elsewhere and not self._storages.one(good.volid.partition(":")[0]).shared:
            raise NotFound(f"The guest's last backup is on {good.node}.")  # the guest has moved; not a failed test
        return self._backups.start_restore_test(RunRestoreTest(guest_id))

    def status(self, upid: str) -> TaskState:
        state = self._tasks.status(upid)
        return replace(state, status=state.detail or state.status)

    def _save_guests(self, values: dict[str, str], user: str) -> str | None:
        """A scheduled run has no caller, so an error at its start becomes a failed task."""
        try:
            return self._backups.start(values, user)
        except QuireError as error:
            reasons = joined(Message("{key} {reason}.", key=key, reason=reason) for key, reason in error.fields.items())
            return self._backups.report_failure(values, user, QuireError(reasons or error.message))
