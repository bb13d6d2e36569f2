"""Runs each realm sync job on one node of the cluster, in the rounds of the job service.

A job is due by the same rules as a backup job, but its turn is in the store. A node claims a run with a conditional
write before it starts the task, so two nodes never run the same one. See docs/decisions/clocks.md.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.backup import job_file, job_runs
from cluster.backup.job_file import Job
from cluster.backup.job_runs import Outcome, Turn
from cluster.control.realm_requests import RealmSync
from cluster.errors import InvalidInput, NotFound
from cluster.health import releases
from cluster.message import Message
from cluster.model import NodeState
from cluster.node.access.realm_syncs import TASK, RealmSyncs
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import UNEXPECTED, TaskContext
from cluster.replica.operations import AnyOperation, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

PATH = "realm-sync-runs.json"
SYNC_OPTIONS = ("scope", "remove-vanished", "enable-new")
ROUND_S = 60


@dataclass(frozen=True, slots=True)
class Record:
    """A job's turn, and its last run on `node`. A run has no UPID until it starts, and no status until it ends."""

    turn: Turn
    node: str = ""
    run: Outcome | None = None

    @property
    def is_running(self) -> bool:
        return self.run is not None and not self.run.status


def read_records(tree: Tree) -> dict[str, Record]:
    """By job ID. An unreadable file counts as empty."""
    try:
        return codec.unpack_json(tree.read(PATH) or b"{}", dict[str, Record])
    except (msgspec.DecodeError, ValueError):
        return {}


def write_records(tree: Tree, records: dict[str, Record]) -> list[AnyOperation]:
    return [] if records == read_records(tree) else [unchanged(tree, PATH), Write(PATH, codec.pack_json(records))]


def read_jobs(tree: Tree) -> dict[str, Job]:
    return dict(job_file.read(tree.read(job_file.PATH) or b"").realm_syncs)


class SyncScheduler:
    """`members` are the nodes that can write to the store together with this one, itself included."""

    def __init__(
        self,
        node: str,
        store: Store,
        syncs: RealmSyncs,
        members: Callable[[], list[NodeState]],
        now_s: Callable[[], float],
    ) -> None:
        self._node, self._store, self._syncs, self._members, self._now_s = node, store, syncs, members, now_s
        self._looked_s = int(now_s())
        self._started: dict[tuple[str, int], str] = {}  # UPIDs that may not be in the store yet, by job and claim

    async def look(self) -> None:
        """One round. Call it only while the store is writable. Raises the store's errors, and Busy."""
        now_s = int(self._now_s())
        looked_s, self._looked_s = min(now_s, max(self._looked_s, now_s - ROUND_S)), now_s

        def operations() -> list[AnyOperation]:
            return write_records(self._store.tree, self._advanced(looked_s, now_s))

        await propose(self._store, operations)
        jobs, records = read_jobs(self._store.tree), read_records(self._store.tree)
        claims = [
            (name, each.run.start_s)
            for name, each in records.items()
            if each.node == self._node and each.run and each.is_running and not each.run.upid and name in jobs
        ]
        self._started = {claim: upid for claim, upid in self._started.items() if claim in claims}
        for claim in claims:
            if claim not in self._started:
                self._started[claim] = self._start(jobs[claim[0]])
        if claims:
            await propose(self._store, operations)

    def _advanced(self, looked_s: int, now_s: int) -> dict[str, Record]:
        tree, members = self._store.tree, self._members()
        jobs, present = read_jobs(tree), {each.name for each in members}
        records = {
            name: self._settled(name, each, now_s) if each.node == self._node else each
            for name, each in read_records(tree).items()
            if name in jobs
        }
        if _runner(members) != self._node:
            return records
        for name, job in jobs.items():
            known = records.get(name)
            turn = job_runs.followed({job.key: known.turn} if known else {}, [job], looked_s)[job.key]
            record = replace(known, turn=turn) if known else Record(turn)
            if record.run and record.is_running and record.node not in present:
                record = replace(record, run=replace(record.run, end_s=now_s, status=UNEXPECTED))
            if not record.is_running and job_runs.is_due(job, turn, now_s, None):
                record = Record(Turn(now_s, job.schedule), self._node, Outcome("", now_s, 0, ""))
            records[name] = record
        return records

    def _settled(self, name: str, record: Record, now_s: int) -> Record:
        run = record.run
        if run is None or run.status or not (upid := run.upid or self._started.get((name, run.start_s), "")):
            return record
        try:
            task = self._syncs.tasks.status(upid)
        except NotFound:
            return replace(record, run=Outcome(upid, run.start_s, now_s, UNEXPECTED))
        has_ended = task.end_time_s is not None
        return replace(
            record, run=Outcome(upid, run.start_s, now_s if has_ended else 0, task.status if has_ended else "")
        )

    def _start(self, job: Job) -> str:
        """A scheduled run has no caller, so an invalid job becomes a failed task, which raises an alert."""
        realm = job.values.get("realm", "")
        options = {key: job.values[key] for key in SYNC_OPTIONS if key in job.values}
        with because(Message("Realm sync job {name}", name=job.name)):
            try:
                return self._syncs.start(RealmSync(ROOT, realm, options))
            except InvalidInput as error:
                failure = error

            async def fail(_task: TaskContext) -> None:
                raise failure

            return self._syncs.tasks.start(TASK, "", ROOT, fail)


def _runner(members: list[NodeState]) -> str:
    """Always the same node, because nodes whose clocks disagree would undo each other's turns."""
    able = (each for each in members if not releases.is_before(each.version, releases.SCHEDULES_REALM_SYNCS))
    return min(((each.is_witness, each.node_id, each.name) for each in able), default=(False, 0, ""))[2]
