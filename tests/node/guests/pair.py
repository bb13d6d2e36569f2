"""Two nodes in one process, wired as the daemon wires them: one store, real image files, simulated VMs."""

from __future__ import annotations

import asyncio
import time
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import msgspec

from cluster.hypervisor.containers.simulated import SimulatedContainers
from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node import peer_lines
from cluster.node.ages import Ages
from cluster.node.backup.assembly import Backups
from cluster.node.ceph.lockout import CephLockout
from cluster.node.guests.assembly import Guests
from cluster.node.migration.addresses import Endpoint
from cluster.node.options import Options
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import Command, Write
from cluster.replica.tree import Tree
from cluster.storage import secrets
from cluster.storage.drivers import volumes_of
from cluster.storage.volumes import act
from tests.node.guests.doubles import SIMULATED_VLANS
from tests.node.guests.office import ONLY_ROOT
from tests.node.guests.quorum import Quorum

ROOT = "root@pam"


class InProcessVolumes(NodeVolumes):
    """Without a worker process for each call, which would take most of the time."""

    async def _ask(self, storage, name, given, timeout_s):
        return act(volumes_of(self._storages.with_secrets(self._storages.here(storage))), name, given)


class Node:
    def __init__(self, pair, name):
        self.name, options = name, Options(name, pair.folder / name, "127.0.0.1", engine="loopback")
        options.local_storage.mkdir(parents=True)
        self.images = {"local": options.local_storage / "images", "nas": pair.folder / "nas/images"}
        store = SimpleNamespace(tree=pair.tree, driver=pair, is_open=True, replica=SimpleNamespace(writable=True))
        self.tasks = TaskRunner(options.state_dir / "tasks", name, time.time)
        storages = StorageWatch(
            name,
            str(options.local_storage),
            lambda: pair.tree.read("storage.cfg"),
            Mock(),
            Mock(),
            with_secrets=lambda storage: storage,
            history=Mock(),
            is_witness=lambda: False,
            lockout=CephLockout(store, lambda: ""),
        )
        storages.with_secrets = lambda each: secrets.with_secrets(each, pair.files.get, str(options.state_dir / "run"))
        self.volumes = InProcessVolumes(storages, lambda _: nullcontext())
        self.guests = Guests(
            name=name,
            local_store=store,
            tasks=self.tasks,
            storages=storages,
            volumes=self.volumes,
            hypervisor=SimulatedHypervisor(time.time),
            folder=options.machines_dir,
            say=Mock(),
            rights=ONLY_ROOT,
            open_line=pair.open_line,
            figures=options.state_dir / "usage",
            downloads=None,
            peer_images=None,
            others=lambda: sorted(pair.nodes.keys() - {name}),
            container_host=SimulatedContainers(time.time),
            guard=AsyncMock(),
            is_protected=lambda _: False,
            endpoint=Endpoint(options.address, options.port),
            quorum=Quorum(),
            vlans=SIMULATED_VLANS,
            ages=Ages(options.state_dir / "ages.json"),
        )
        self.backups = Backups(
            options, ApiStore(store), lambda: None, self.tasks, Mock(), storages, self.volumes, self.guests
        )

    async def outcome(self, upid):
        return (await self.tasks.wait(upid, 100)).status


class Pair:
    """Each node has its own `local`; both share `nas`. `files` are another `storage.cfg` and its secrets."""

    def __init__(self, folder, files=None):
        self.folder, self.tree, self._lines = folder, Tree(), []
        (folder / "nas").mkdir(parents=True, exist_ok=True)
        storage = f"dir: nas\n\tpath {folder}/nas\n\tcontent images,rootdir,backup\n\tshared 1\n"
        self.files = {path: text.encode() for path, text in ({"storage.cfg": storage} | (files or {})).items()}
        self.tree.apply(Command("r", 1, 0, ROOT, "api", (Write("storage.cfg", self.files["storage.cfg"]),)))
        self.nodes = {name: Node(self, name) for name in ("alpha", "beta")}

    async def propose(self, operations, user, door):
        self.tree.apply(Command("r", 1, 0, user, door, tuple(operations)))
        for node in self.nodes.values():
            node.guests.migration.arrival.committed()

    async def open_line(self, name, wanted):
        self._lines.append(self.nodes[name].guests.migration.line_for(peer_lines.read(msgspec.json.encode(wanted))))
        return self._lines[-1]

    async def close(self):
        for line in self._lines:
            line.close()
        await asyncio.gather(*(line.work for line in self._lines if hasattr(line, "work")), return_exceptions=True)
