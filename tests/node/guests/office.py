"""A node with guests in memory: its tree, its storages, its machines and its tasks."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

from cluster.access import user_cfg
from cluster.errors import QuireError, Unavailable
from cluster.guests.config import parse
from cluster.guests.identifiers import Identifiers
from cluster.guests.keys import Kind
from cluster.hypervisor.containers.simulated import SimulatedContainers
from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node.access.rights import Rights
from cluster.node.ages import Ages
from cluster.node.containers.assembly import Containers
from cluster.node.guests.admission import Admission
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.disk_moves import DiskMoves
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.lifecycle.settings import Settings
from cluster.node.guests.lifecycle.snapshots import GuestSnapshots
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.agent import GuestAgent
from cluster.node.guests.runtime.bulk_actions import BulkActions
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.guests.volumes.ownership import Ownership
from cluster.replica.operations import AnyOperation, Command
from cluster.replica.tree import Tree
from cluster.storage.definition import storages
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.volumes import act
from tests.node.guests.doubles import ANY_ROOM, NO_LIMITS, SIMULATED_VLANS, LocalImages, no_secrets
from tests.node.guests.quorum import Quorum
from tests.waiting import DEADLINE_S

CONFIG = b"memory: 512\nname: web\nscsi0: local:100/vm-100-disk-0.qcow2,size=8G\n"
STORAGES = {each.name: replace(each, properties={"format": "qcow2"}) for each in storages(b"dir: fast\n\tpath /fast\n")}
ONLY_ROOT = Rights(lambda: user_cfg.parse(b""), lambda: 0.0)


class MemoryStore:
    def __init__(self) -> None:
        self.tree = Tree()

    async def propose(self, operations: Sequence[AnyOperation], user: str) -> None:
        self.tree.apply(Command("r", 1, 0, user, "api", tuple(operations)))


class Volumes:
    """Every storage there, in memory."""

    def __init__(self) -> None:
        self.storages: dict[str, SimulatedVolumes] = {}
        self.refuse = ""

    async def look(self, storage: str, name: str, /, **given: Any) -> Any:
        found = STORAGES[storage]
        return act(self.storages.setdefault(storage, SimulatedVolumes(found)), name, given)

    async def work(self, storage: str, name: str, /, **given: Any) -> Any:
        if name == self.refuse:
            raise Unavailable("The storage is full.")
        return await self.look(storage, name, **given)

    async def names(self) -> list[str]:
        return [each["name"] for each in await self.look("local", "list")]


class Tasks:
    """Runs a task at once, and keeps how it ended."""

    def __init__(self) -> None:
        self.running: list[asyncio.Task[None]] = []
        self.lines: list[str] = []

    upid = "UPID:now"

    def start(
        self, type_: str, id_: str, user: str, work: Callable[[Any], Awaitable[None]], guest_id: int | None = None
    ) -> str:
        self.user = user
        self.running.append(asyncio.ensure_future(work(self)))
        return f"UPID:{type_}:{id_}"

    def expect(self, guest_id: int) -> AbstractContextManager[None]:
        return nullcontext()

    def log(self, line: str) -> None:
        self.lines.append(line)

    def warn(self, line: str) -> None:
        self.lines.append(f"WARN: {line}")

    def step(self, name: str, fraction: float) -> None:
        self.lines.append(name)

    async def outcome(self) -> str:
        try:
            await asyncio.wait_for(self.running.pop(), DEADLINE_S)
        except QuireError as error:
            return error.message
        return "OK"


class Office:
    def __init__(self, folder: Path, listens: bool = True) -> None:
        self.folder, self.store, self.tasks = folder, MemoryStore(), Tasks()
        self.hypervisor = SimulatedHypervisor(lambda: 0.0, listens=listens)
        self.files = GuestFiles("alpha", self.store)
        self.volumes = Volumes()
        self.disks = Disks(
            self.volumes,
            STORAGES.__getitem__,
            Ownership(self.files, self.store, STORAGES.values),
            NO_LIMITS,
            no_secrets,
        )
        self.guard = AsyncMock()
        admission = Admission(self.files, self.disks, ONLY_ROOT)
        self.quorum, self.ha_guests = Quorum(), set()
        self.rule = StartRule(self.files, self.quorum, STORAGES.values, self.ha_guests.__contains__, folder)
        self.operations = Operations(self.files, self.tasks, self.disks, admission, self.rule.check_current)
        self.power = PowerControl(
            self.files,
            self.operations,
            self.hypervisor,
            self.disks,
            folder,
            self.rule,
            ANY_ROOM,
            self.guard,
            SIMULATED_VLANS,
        )
        lxc = SimulatedContainers(lambda: 0.0)
        self.live_copies = LiveCopies(self.files, self.hypervisor, self.disks, lxc)
        self.settings = Settings(
            self.files,
            self.operations,
            self.hypervisor,
            self.disks,
            self.live_copies,
            bytes,
            self.power.devices,
            SIMULATED_VLANS,
            self.power.pending,
        )
        self.snapshots = GuestSnapshots(
            self.files, self.operations, self.power, self.hypervisor, self.disks, lambda: 1000.0
        )
        self.ages = Ages(folder / "ages.json")
        self.deleted = DeletedGuests(
            self.files, self.store, self.operations, self.disks, ONLY_ROOT, self.ages, lambda: 1000.0
        )
        self.provisioning = Provisioning(
            self.files,
            self.operations,
            self.power,
            self.disks,
            Identifiers(),
            self.deleted,
            self.live_copies,
            ANY_ROOM,
            LocalImages(),
            lambda: 0.0,
            bytes,
        )
        self.agent = GuestAgent(self.files, self.hypervisor)
        self.containers = Containers(
            self.files, self.operations, lxc, self.disks, self.provisioning,
            self.deleted, ANY_ROOM, AsyncMock(), folder, self.rule, self.guard, SIMULATED_VLANS,
        )  # fmt: skip
        self.disk_moves = DiskMoves(
            self.files,
            self.operations,
            self.hypervisor,
            self.disks,
            self.live_copies,
            self.power.firmware,
            self.containers.power,
        )
        power = {Kind.MACHINE: self.power, Kind.CONTAINER: self.containers.power}
        self.together = BulkActions(self.files, self.tasks, power, lambda user, guest_id: user == "root@pam")

    async def anew(self) -> Office:
        """Another one, as every test finds it."""
        made = Office(self.folder)
        await made.volumes.work("local", "allocate", guest=100, size=8 << 30, format="qcow2")
        await made.files.create(100, parse(CONFIG), "root@pam")
        return made

    async def names_on(self, storage: str) -> list[str]:
        return [each["name"] for each in await self.volumes.look(storage, "list")]


ROOT, PATH = "root@pam", "nodes/alpha/qemu-server/100.conf"
