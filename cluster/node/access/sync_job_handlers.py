"""Handlers and permission checks for realm sync jobs. They run as root@pam, so an editor must be able to sync."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from cluster.access import realm_sync
from cluster.backup import job_file, job_runs
from cluster.backup.job_file import JOBS_MAX, REALM_SYNC, Job
from cluster.control import realm_requests as requests
from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.realm_handlers import demand_sync
from cluster.node.access.realm_syncs import RealmSyncs
from cluster.node.access.rights import Rights
from cluster.node.access.sync_scheduler import Record, read_jobs, read_records, write_records
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Write
from cluster.replication.records import unchanged

OPTIONAL = ("comment", "enabled", "enable-new", "remove-vanished")


def _may_add(rights: Rights, request: requests.AddRealmSyncJob) -> None:
    demand_sync(rights, request.user, request.realm)


@dataclass(frozen=True)
class SyncJobHandlers:
    store: Store
    syncs: RealmSyncs
    rights: Rights
    now_s: Callable[[], float]

    @handles(requests.RealmSyncJobs, require.audit)
    async def list_jobs(self, request: requests.RealmSyncJobs) -> list[requests.RealmSyncJobRow]:
        records = read_records(self.store.tree)
        return [self._row(job, records.get(name)) for name, job in read_jobs(self.store.tree).items()]

    @handles(requests.AddRealmSyncJob, _may_add)
    async def add(self, request: requests.AddRealmSyncJob) -> None:
        job_file.check_id(request.id)

        def values() -> dict[str, str]:
            file = job_file.read(self.store.tree.read(job_file.PATH) or b"")
            file.check_unused(request.id)
            if len(file.realm_syncs) >= JOBS_MAX:
                raise Conflict(Message("The limit of {limit} realm sync jobs is reached.", limit=JOBS_MAX))
            if request.realm not in self.syncs.directory.realms():
                raise NotFound(Message("No such realm '{realm}'", realm=request.realm))
            return _changed({}, {**request.values, "realm": self.syncs.realm(request.realm).name}, ())

        await self._write(request.id, values, request.user)

    @handles(requests.ChangeRealmSyncJob, require.active_user)
    async def change(self, request: requests.ChangeRealmSyncJob) -> None:
        def values() -> dict[str, str]:
            job = read_jobs(self.store.tree).get(request.id)
            demand_sync(self.rights, request.user, job.values.get("realm", "") if job else "")
            if job is None:
                raise NotFound("no such realm-sync job")
            if not request.values and not request.delete:
                raise InvalidInput("no job options specified")
            return _changed(job.values, request.values, request.delete)

        await self._write(request.id, values, request.user)

    @handles(requests.RemoveRealmSyncJob, require.privilege("Sys.Modify", "/"))
    async def remove(self, request: requests.RemoveRealmSyncJob) -> None:
        def nothing() -> None:
            if request.id not in read_jobs(self.store.tree):
                raise NotFound(f"No such job '{request.id}'")

        await self._write(request.id, nothing, request.user)

    async def _write(self, name: str, values: Callable[[], Mapping[str, str] | None], user: str) -> None:
        def operations() -> list[AnyOperation]:
            tree, after = self.store.tree, values()
            data = job_file.written(tree.read(job_file.PATH) or b"", REALM_SYNC, name, after)
            records = {key: each for key, each in read_records(tree).items() if key != name or after is not None}
            return [unchanged(tree, job_file.PATH), Write(job_file.PATH, data), *write_records(tree, records)]

        await propose(self.store, operations, user)

    def _row(self, job: Job, record: Record | None) -> requests.RealmSyncJobRow:
        run = record.run if record else None
        return {
            "id": job.name,
            "values": dict(job.values),
            "next_s": job_runs.next_run_s(job, int(self.now_s()), None) if job.enabled else None,
            "last_s": run.start_s if run else None,
            "node": record.node if record else "",
            "upid": run.upid if run else "",
            "status": run.status if run else "",
        }


def _changed(before: Mapping[str, str], given: Mapping[str, str], delete: Collection[str]) -> dict[str, str]:
    for key in delete:
        if key not in OPTIONAL:
            raise wrong_field("delete", f"accepts only {', '.join(OPTIONAL)}")
        if key in given:
            raise wrong_field("delete", Message("{key} cannot be set and deleted at the same time.", key=key))
    values = job_file.changed(before, given, delete)
    realm_sync.read_options(values, "")
    return values
