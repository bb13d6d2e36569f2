"""Edits `jobs.cfg`. Jobs run as root@pam, so the privileges that their settings require are checked here."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Mapping

from cluster.access.names import ROOT
from cluster.backup import coverage, job_file, options
from cluster.backup.job_file import DRILL, DRILL_DEFAULTS, JOB, JOBS_MAX, NIGHTLY, OF_SCHEDULER, RECIPIENTS, STORE, Job
from cluster.errors import Conflict, Forbidden, wrong_field
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.proposals import check_digest
from cluster.node.storage.watch import StorageWatch

WINDOW_MINUTES_MAX = 24 * 60


class JobChanges:
    def __init__(self, files: JobFiles, rights: Rights, storages: StorageWatch) -> None:
        self._files, self._rights, self._storages = files, rights, storages

    async def add(self, job_id: str, given: Mapping[str, str], user: str) -> str:
        job_id = job_id or f"backup-{secrets.token_hex(4)}-{secrets.token_hex(2)}"
        job_file.check_id(job_id)

        def edit(data: bytes) -> bytes:
            file = job_file.read(data)
            file.check_unused(job_id)
            if len(file.jobs) >= JOBS_MAX:
                raise Conflict(Message("The limit of {limit} backup jobs is reached.", limit=JOBS_MAX))
            return job_file.written(data, JOB, job_id, self._after({}, {"enabled": "1", **given}, (), user))

        await self._files.change(edit, user)
        return job_id

    async def change(
        self, job_id: str, given: Mapping[str, str], delete: Collection[str], digest: str, user: str
    ) -> None:
        def edit(data: bytes) -> bytes:
            check_digest(data, digest)
            self._demand_target(job := self._files.job(job_id), user)
            return job_file.written(data, JOB, job_id, self._after(job.values, given, delete, user))

        await self._files.change(edit, user)

    async def remove(self, job_id: str, user: str) -> None:
        await self._files.change(lambda data: job_file.written(data, JOB, self._files.job(job_id).name, None), user)

    async def schedule_restore_tests(self, given: Mapping[str, str], user: str) -> None:
        if unknown := sorted(given.keys() - DRILL_DEFAULTS.keys()):
            raise wrong_field(unknown[0], "is not a setting of the restore test schedule")
        window = given.get("window", "1")
        if not (window.isascii() and window.isdigit() and 0 < int(window[:9]) <= WINDOW_MINUTES_MAX):
            raise wrong_field("window", f"must be a number of minutes from 1 to {WINDOW_MINUTES_MAX}")

        def edit(data: bytes) -> bytes:
            return job_file.written(data, DRILL, NIGHTLY, job_file.changed(job_file.read(data).drill.values, given))

        await self._files.change(edit, user)

    async def excuse(self, guest_id: int, reason: str | None, user: str) -> None:
        await self._files.change(lambda data: job_file.with_excuse(data, guest_id, reason), user)

    def demand_run(self, job: Job, user: str) -> None:
        """A manual run needs the user's own privileges. Checked first, so that a refusal is not a failed job."""
        self._demand_target(job, user)
        self._rights.demand(user, f"/storage/{job.values.get('storage', 'local')}", "Datastore.AllocateSpace")
        for guest in coverage.selected(job, self._files.guests(), self._files.read().excuses):
            self._rights.demand(user, f"/vms/{guest.guest_id}", "VM.Backup")

    def _demand_target(self, job: Job, user: str) -> None:
        if "dumpdir" in job.values:
            self._rights.demand_root(user)
        self._rights.demand(user, f"/storage/{job.values.get('storage', 'local')}", "Datastore.Allocate")

    def _after(
        self, before: Mapping[str, str], given: Mapping[str, str], delete: Collection[str], user: str
    ) -> dict[str, str]:
        other_target = {"storage": "dumpdir", "dumpdir": "storage"}
        own = {key: value for key, value in given.items() if key in OF_SCHEDULER or not value}
        own |= {key: value for key, value in given.items() if value == before.get(key) and key not in other_target}
        checked = options.checked({key: value for key, value in given.items() if key not in own})
        delete = [*delete, *(other_target[key] for key in checked.keys() & other_target.keys())]
        after = job_file.changed(before, own | checked, delete)
        job, former = Job(JOB, "", after), Job(JOB, "", before)
        job_file.check_job(job)
        self._demand_target(job, user)
        different = {key for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
        if different.intersection(options.ROOT_ONLY):
            self._rights.demand_root(user)
        has_other_readers = job.is_on(STORE) and different & {"storage", RECIPIENTS}
        if user != ROOT and (job.is_on(STORE) != former.is_on(STORE) or has_other_readers):
            raise Forbidden(
                Message("The cluster configuration contains secrets, so only root@pam can configure its backup.")
            )
        if "storage" in different and "storage" in after:
            self._check_storage(after["storage"])
        return after

    def _check_storage(self, name: str) -> None:
        storage = next((each for each in self._storages.all() if each.name == name), None)
        if storage is None or "backup" not in storage.content:
            raise wrong_field("storage", Message("must be a storage that holds backups"))
