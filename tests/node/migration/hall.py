"""Nodes in one process with one tree: real images and tasks, simulated machines, and lines that can be cut."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import msgspec

from cluster.errors import PeerError, Unavailable
from cluster.guests.config import parse
from cluster.guests.identifiers import Identifiers
from cluster.guests.keys import Kind
from cluster.guests.migration import Host, Space
from cluster.hypervisor.base import Run
from cluster.hypervisor.containers.simulated import SimulatedContainers
from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node import peer_lines
from cluster.node.ages import Ages
from cluster.node.containers.assembly import Containers
from cluster.node.guests.admission import Admission
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.lifecycle.recovery import Recovery
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.tasks import Account, GuestTasks
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.guests.volumes.ownership import Ownership
from cluster.node.migration.addresses import Endpoint
from cluster.node.migration.assembly import Migration, Peers
from cluster.node.migration.planning import Wish
from cluster.node.migration.survey import Surveyor
from cluster.node.tasks.task_runner import TaskRunner
from cluster.storage.bandwidth import BandwidthLimits
from cluster.storage.definition import Storage, storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.volumes import act
from tests.node.guests.doubles import ANY_ROOM, SIMULATED_VLANS, LocalImages, no_secrets, unguarded
from tests.node.guests.office import ONLY_ROOT, MemoryStore
from tests.node.guests.quorum import Quorum

ROOT, MEMORY = "root@pam", 1000 << 20
CONTENT = b"first" + bytes(1 << 20) + b"last"


class Door:
    """Something outside a daemon. Before and after each call is a step, and a dead daemon takes none."""

    def __init__(self, node: Node, behind: Any) -> None:
        self._node, self._behind = node, behind

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._behind, name)

        async def call(*given: Any, **more: Any) -> Any:
            self._node.step(f"before {name}")
            answer = await found(*given, **more)
            self._node.step(f"after {name}")
            return answer

        return Door(self._node, found) if name == "migrator" else call if inspect.iscoroutinefunction(found) else found


class Node:
    def __init__(self, hall: Hall, name: str) -> None:
        self.hall, self.name, self.folder, self.tree = hall, name, hall.folder / name, hall.store.tree
        self.hypervisor, self.is_dead = SimulatedHypervisor(time.time), False
        self.endpoint = Endpoint("127.0.0.1", 0)
        self.runner = TaskRunner(self.folder / "tasks", name, time.time)
        own, hypervisor, tasks = Door(self, self), Door(self, self.hypervisor), GuestTasks(self.runner)
        self.files = GuestFiles(name, own)
        self.ownership = Ownership(self.files, own, lambda: map(self.storage, ("local", "fast")))
        disks = Disks(
            own,
            self.storage,
            self.ownership,
            BandwidthLimits(self.tree.read, lambda user, *_: user == ROOT),
            no_secrets,
        )
        admission = Admission(self.files, disks, ONLY_ROOT)
        rule = StartRule(self.files, Quorum(), list, lambda _: False, self.folder)
        self.operations = operations = Operations(self.files, tasks, disks, admission, rule.check_current)
        self.power = PowerControl(
            self.files, operations, hypervisor, disks, self.folder, rule, ANY_ROOM, unguarded, SIMULATED_VLANS
        )
        self.lxc, self.deleted = (
            SimulatedContainers(time.time),
            DeletedGuests(self.files, own, operations, disks, ONLY_ROOT, Ages(self.folder / "ages.json")),
        )
        copies = LiveCopies(self.files, hypervisor, disks, self.lxc)
        self.provisioning = guests = Provisioning(
            self.files, operations, self.power, disks, Identifiers(), self.deleted, copies, ANY_ROOM, LocalImages()
        )
        self.containers = Containers(
            self.files,
            operations,
            Door(self, self.lxc),
            disks,
            guests,
            self.deleted,
            ANY_ROOM,
            AsyncMock(),
            self.folder,
            rule,
            unguarded,
            SIMULATED_VLANS,
        )
        self.migration = Migration(
            self.files, own, operations, self.runner, hypervisor, disks, self.power, self.containers.power,
            Surveyor(self.files, self, self.host, lambda guest_id: 0),
            Peers(lambda: sorted(hall.nodes.keys() - {name}), own.open_line, None, self.endpoint),
            lambda user, _: user == ROOT,
        )  # fmt: skip
        self.recovery = Recovery(
            self.files, self.runner, guests, *[None] * 3, self.deleted, tasks.is_held, None, self.migration.settle,
            self.containers.volumes.settle,
        )  # fmt: skip

    def step(self, name: str) -> None:
        self.hall.at_step(f"{self.name} {name}")
        if self.is_dead:
            raise Unavailable(f"{self.name} is dead.")

    def die(self, *, with_host: bool = False) -> None:
        self.is_dead = True
        for line in self.hall.lines:
            line.close()
        if with_host:
            self.hypervisor._machines.clear()
            self.lxc.simulated._machines.clear()

    async def propose(self, operations: Any, user: str) -> None:
        await self.hall.store.propose(operations, user)
        for node in self.hall.nodes.values():
            node.migration.arrival.committed()

    def storage(self, name: str) -> Storage:
        return replace(storages(b"", str(self.folder / name))[0], name=name)

    async def look(self, storage: str, name: str, /, **given: Any) -> Any:
        return act(DirectoryVolumes(storages(b"", str(self.folder / storage))[0]), name, given)

    work = look

    async def open_line(self, name: str, wanted: Any) -> Any:
        if self.hall.nodes[name].is_dead:
            raise PeerError(f"node '{name}' is offline")
        self.hall.lines.append(self.hall.nodes[name].migration.line_for(peer_lines.read(msgspec.json.encode(wanted))))
        return self.hall.lines[-1]

    async def host(self) -> Host:
        free = MEMORY - sum(each.memory_host for each in await self.hypervisor.usage())
        spaces, addresses = {"local": Space(), "fast": Space()}, await self.endpoint.addresses()
        return Host(
            self.name, memory=MEMORY, memory_free=free, storages=spaces, addresses=addresses, lends_replicas=True
        )

    async def make(self, guest_id: int = 100, more: str = "", *, memory: int = 100, runs: bool = True) -> None:
        name = await self.work("local", "allocate", guest=guest_id, size=0, format="raw")
        (self.folder / "local/images" / name).write_bytes(CONTENT)
        await self.files.create(guest_id, parse(f"memory: {memory}\nscsi0: local:{name}\n{more}".encode()), ROOT)
        if runs:
            await self.power.power_on(Account(""), guest_id)

    async def make_container(self, guest_id: int = 100, more: str = "", *, runs: bool = True) -> Path:
        """→ its image."""
        name = await self.work("local", "allocate", guest=guest_id, size=0, format="raw")
        (image := self.folder / "local/images" / name).write_bytes(CONTENT)
        await self.files.create(guest_id, parse(f"rootfs: local:{name}\n{more}".encode(), Kind.CONTAINER), ROOT)
        if runs:
            await self.containers.power.power_on(Account(""), guest_id)
        return image

    async def outcome(self, upid: str) -> str:
        return (await self.runner.wait(upid, 60)).status

    async def migrate(self, target: str, guest_id: int = 100, **more: Any) -> str:
        return await self.outcome(await self.migration.departure.begin(Wish(guest_id, target, **more), ROOT))


class Hall:
    def __init__(self, folder: Path) -> None:
        self.folder, self.store, self.lines = folder, MemoryStore(), []
        self.at_step: Callable[[str], None] = lambda name: None
        self.nodes = {name: Node(self, name) for name in ("alpha", "beta", "gamma")}
        self.alpha, self.beta, self.gamma = self.nodes.values()

    def machines(self, guest_id: int = 100) -> dict[str, Run]:
        found = {
            name: (node.hypervisor._machines | node.lxc.simulated._machines).get(guest_id)
            for name, node in self.nodes.items()
        }
        return {name: machine.run for name, machine in found.items() if machine}

    def owners(self) -> dict[int, str]:
        return {guest_id: node for guest_id, (node, _) in self.alpha.files.ids().items()}

    def images(self) -> dict[str, bool]:
        """Whether each is whole."""
        return {str(each.relative_to(self.folder)): each.read_bytes() == CONTENT for each in self.folder.rglob("*.raw")}

    async def rest(self) -> None:
        await asyncio.gather(*(line.work for line in self.lines if hasattr(line, "work")), return_exceptions=True)

    async def recover(self) -> None:
        for line in self.lines:
            line.close()
        await self.rest()
        await asyncio.sleep(0)  # a hold ends with the turn of the loop
        for node in self.nodes.values():
            node.is_dead = False
        for node in [*self.nodes.values()] * 2:
            await node.migration.leftovers.clear_all()
            await node.recovery.look()
