"""The hall of migrations with replication on each node: real images and workers, one tree, a clock that is set."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from cluster.node import peer_lines
from cluster.node.guests.config.files import written
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.calls import Answer
from cluster.node.replication import status
from cluster.node.replication.edits import Edits
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.messages import CopyCall
from cluster.node.replication.receiver import Receiver
from cluster.node.replication.run import Source
from cluster.node.replication.runs import Runs
from cluster.node.replication.snapshots import Snapshots
from cluster.node.replication.sweeper import Sweeper
from cluster.node.replication.takeover import Takeover
from cluster.replica.operations import Mkdir
from cluster.replication import records
from cluster.storage.definition import Storage, storages
from tests.node.guests.doubles import NO_LIMITS, no_secrets
from tests.node.migration.hall import ROOT, Door, Hall, Node


class Copier:
    def __init__(self, hall: CopyHall, node: Node) -> None:
        self.hall, self.node, self.holders = hall, node, list[str]()
        own = Door(node, node)
        self.disks = Disks(own, node.storage, node.ownership, NO_LIMITS, no_secrets)
        self.transfers = node.migration.transfers
        self.transfers.open_line = self.open_line
        leftovers = node.migration.leftovers
        local = LocalReplicas(node.files, own, self, self.disks, self.run_of)
        self.takeover, self.sweeper = Takeover(local, leftovers), Sweeper(local)
        self.receiver = Receiver(local, self.takeover, self.transfers, leftovers)
        leftovers.releasing.connect(self.takeover.release)
        node.migration.departure.syncing.connect(lambda request: self.runs.sync(request))
        self.edits = Edits(node.files, own, hall.nodes.keys)
        self.start()

    def start(self) -> None:
        """What a daemon forgets when it ends."""
        node, own, folder = self.node, Door(self.node, self.node), self.node.folder / "replication"
        node.folder.mkdir(exist_ok=True)
        self.snapshots = Snapshots(own, node.hypervisor, Door(node, node.lxc), self.disks, folder)
        self.snapshots.find_left()
        source = Source(node.files, own, self.disks, self.snapshots, self.transfers, lambda: self.hall.now_s)
        self.runs = Runs(source, node.operations, folder, lambda guest_id: self.holders, lambda: None)

    def here(self, name: str) -> Storage:
        return storages(b"", str(self.node.folder / name))[0]

    one = here

    def all(self) -> list[Storage]:
        return [self.here("local")]

    def room(self, name: str) -> int:
        return 1 << 40

    async def run_of(self, guest_id: int) -> Any:
        return self.hall.machines(guest_id).get(self.node.name)

    async def open_line(self, name: str, wanted: Any) -> Any:
        self.node.step(f"asks {type(wanted).__name__}")
        wanted = peer_lines.read(msgspec.json.encode(wanted))
        if not isinstance(wanted, CopyCall) or self.hall.nodes[name].is_dead:
            return await self.node.open_line(name, wanted)
        self.hall.lines.append(Answer(self.hall.copiers[name].receiver.answer(wanted)))
        return self.hall.lines[-1]

    async def look(self) -> None:
        await self.snapshots.release_left(lambda guest_id: False)
        await self.runs.look([name for name, node in self.hall.nodes.items() if not node.is_dead])
        await self.runs.rest()
        await self.sweeper.sweep(lambda guest_id: False)


class CopyHall(Hall):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.now_s = 1_700_049_600.0
        self.copiers = {name: Copier(self, node) for name, node in self.nodes.items()}
        for node in self.nodes.values():
            (node.folder / "local").mkdir()

    async def add(self, target: str = "beta", job: str = "100-0", **values: str) -> None:
        await self.store.propose([Mkdir(f"nodes/{name}", parents=True) for name in self.nodes], ROOT)
        await self.copiers["gamma"].edits.add(job, target, values, ROOT)

    async def later(self, seconds: float = 1800) -> dict[str, Any]:
        """All nodes that live do what is due then. → how the first job stands."""
        self.now_s += seconds
        for copier in self.copiers.values():
            if not copier.node.is_dead:
                await copier.look()
        return next((status.row(self.store.tree, job, self.now_s) for job in records.all_jobs(self.store.tree)), {})

    async def recover_on(self, name: str) -> list[str]:
        """As high availability does. → what is told."""
        told: list[str] = []
        await self.store.propose(written(self.alpha.files.find(100), name), ROOT)
        await self.copiers[name].takeover.take_over(100, told.append)
        return told

    def disk(self, name: str, file: str = "vm-100-disk-0.raw") -> Path:
        return self.folder / name / "local/images/100" / file

    def kept(self, name: str) -> list[Path]:
        return sorted(each for each in (self.folder / name / "local/images/copies").rglob("*") if each.is_file())
