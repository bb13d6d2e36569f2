"""Adds, changes and removes replication jobs. Any node can do so without contacting another."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

from cluster.errors import Conflict, NotFound, wrong_field
from cluster.guests.volume_ids import storage_of
from cluster.message import Message
from cluster.node.guests.config.files import Found, GuestFiles, Store
from cluster.node.proposals import check_digest, propose
from cluster.node.replication.replicas import shared
from cluster.replica.operations import AnyOperation, Expect, Remove, digest_of
from cluster.replication import jobs, moves, records, volumes
from cluster.replication.jobs import Job
from cluster.storage import definition


class Edits:
    """`nodes` lists all members."""

    def __init__(self, files: GuestFiles, store: Store, nodes: Callable[[], Collection[str]]) -> None:
        self._files, self._store, self._nodes = files, store, nodes

    def digest(self) -> str:
        return digest_of(self._store.tree.read(jobs.PATH) or b"")

    def find(self, name: str) -> Job:
        return jobs.find(records.all_jobs(self._store.tree), name)

    def _find_to_change(self, name: str) -> Job:
        """API clients expect other words than after a read."""
        try:
            return self.find(name)
        except NotFound:
            raise NotFound(f"no such job '{name}'") from None

    async def add(self, name: str, target: str, values: Mapping[str, str], user: str) -> None:
        guest_id, number = jobs.read_id(name)

        def adding() -> list[AnyOperation]:
            if guest_id not in self._files.ids():
                raise NotFound(f"Guest '{guest_id}' does not exist.")
            tree, found = self._store.tree, self._files.find(guest_id)
            for other in records.jobs_of(tree, guest_id):
                if other.number == number:
                    raise Conflict(f"replication job '{name}' already exists")
                if other.target == target:
                    raise wrong_field(
                        "target", Message("already has a replica of this guest, from job {name}", name=other.name)
                    )
            if values.get("source", found.node) != found.node:
                raise wrong_field("source", "must be the guest's node")
            self._check_target(found, target)
            job = jobs.changed(Job(f"{guest_id}-{number}", guest_id, number, {"target": target}), values)
            forgotten = Remove(records.outcome_path(job), missing_ok=True)  # of a job that was removed with its target
            unchanged = Expect(found.path, found.file_digest)
            return [unchanged, *moves.rewriting(tree, [job.with_(source=found.node)]), forgotten]

        await propose(self._store, adding, user)

    async def change(self, name: str, values: Mapping[str, str], delete: Iterable[str], digest: str, user: str) -> None:
        def changing() -> list[AnyOperation]:
            check_digest(self._store.tree.read(jobs.PATH), digest)
            job = self._find_to_change(name)
            if "source" in delete or values.get("source", job.source) != job.source:
                raise wrong_field("source", "is updated automatically when the guest moves")
            return moves.rewriting(self._store.tree, [jobs.changed(job, values, delete)])

        await propose(self._store, changing, user)

    async def remove(self, name: str, user: str, *, keep: bool) -> None:
        await propose(
            self._store, lambda: moves.removed(self._store.tree, [self._find_to_change(name)], keep=keep), user
        )

    def _check_target(self, found: Found, target: str) -> None:
        tree = self._store.tree
        if target == found.node:
            raise wrong_field("target", Message("must not be the guest's own node"))
        if target not in self._nodes():
            fields = {"target": Message("is not a node of this cluster")}
            raise Conflict(Message("Target '{name}' does not exist.", name=target), fields=fields)
        self._files.check_role(target)
        storages = {each.name: each for each in definition.storages(tree.read(definition.PATH) or b"")}
        if skipped := volumes.skipped_mounts(found.config):
            raise Conflict(skipped[0])
        disks = volumes.copied_disks(found.config, found.guest_id, shared(tree))
        for disk in disks:
            name = storage_of(disk.volume)
            if name not in storages or not storages[name].is_for(target):
                raise Conflict(f"storage '{name}' is not available on node '{target}'")
        volumes.zfs_storage(disks, storages.__getitem__)
