"""Reads the jobs, the guests they select from, and each node's last runs from the store."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache

import msgspec

from cluster import codec
from cluster.access import user_cfg
from cluster.backup import job_file, record
from cluster.backup.coverage import Guest
from cluster.backup.job_file import Job, JobFile
from cluster.backup.job_runs import Outcome
from cluster.errors import NotFound
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Write
from cluster.replication.records import unchanged


class JobFiles:
    def __init__(self, store: Store, guests: GuestFiles) -> None:
        self.store, self._guests = store, guests

    def text(self) -> bytes:
        return self.store.tree.read(job_file.PATH) or b""

    def read(self) -> JobFile:
        return job_file.read(self.text())

    def job(self, job_id: str) -> Job:
        """API clients match the text of the error."""
        if (found := self.read().jobs.get(job_id)) is None:
            raise NotFound(f"No such job '{job_id}'")
        return found

    async def change(self, edit: Callable[[bytes], bytes], user: str) -> None:
        def operations() -> list[AnyOperation]:
            before = self.text()
            after = edit(before)
            return [] if after == before else [unchanged(self.store.tree, job_file.PATH), Write(job_file.PATH, after)]

        await propose(self.store, operations, user)

    def guests(
        self,
        wanted: Callable[[int, str], bool] = lambda guest_id, node: True,
        *,
        only: int = 0,
        with_settings: bool = True,
        with_temporary: bool = False,
    ) -> list[Guest]:
        tree, places = self.store.tree, self._guests.ids()
        if only:
            places = {only: places[only]} if only in places else {}
        pools = _pools(tree.read(user_cfg.PATH) or b"")
        return [
            Guest(
                guest_id,
                kind.value,
                node,
                pools.get(str(guest_id), ""),
                self._guests.settings(guest_id) if with_settings else {},
                record.parse(tree.read(record.path_of(guest_id))),
            )
            for guest_id, (node, kind) in places.items()
            if wanted(guest_id, node) and (with_temporary or not self._guests.is_temporary(guest_id))
        ]

    def outcomes(self, node: str) -> dict[str, Outcome]:
        """By job ID. An unreadable file counts as empty."""
        try:
            return codec.unpack_json(self.store.tree.read(_runs_path(node)) or b"{}", dict[str, Outcome])
        except (msgspec.DecodeError, ValueError):
            return {}

    async def write_outcomes(self, node: str, outcomes: Mapping[str, Outcome]) -> None:
        if outcomes != self.outcomes(node):
            data = codec.to_json({name: codec.pack(outcome) for name, outcome in outcomes.items()})
            write = Write(_runs_path(node), msgspec.json.format(data, indent=1) + b"\n")
            await self.store.propose([Mkdir(f"nodes/{node}", parents=True), write], "root@pam")


def _runs_path(node: str) -> str:
    return f"nodes/{node}/backup-jobs.json"


@lru_cache(maxsize=1)
def _pools(users: bytes) -> dict[str, str]:
    return {guest: name for name, pool in user_cfg.parse(users).pools.items() for guest in pool.guests}
