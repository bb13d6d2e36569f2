"""Ceph's steps on three simulated hosts, without daemons. A node can be killed before any change that it makes."""

import asyncio
import contextlib
import time
import uuid

from cluster.ceph import config, placement
from cluster.ceph.disks import OsdSpec
from cluster.node.ceph.approval import StopApproval
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.components.control import DaemonControl
from cluster.node.ceph.components.monitors import Monitors
from cluster.node.ceph.components.osds import Osds
from cluster.node.ceph.components.removal import Removal
from cluster.node.ceph.components.services import Services
from cluster.node.ceph.lock import CephLock
from cluster.node.ceph.records import Records
from cluster.node.ceph.recovery import Recovery
from cluster.node.ceph.simulated import changes
from cluster.node.ceph.simulated.backend import simulated_backend
from cluster.node.ceph.simulated.files import Files
from cluster.node.ceph.waiting import Waiting
from cluster.node.options import Options
from cluster.replica.operations import Mkdir
from tests.node.guests.office import MemoryStore

NETWORK = "127.20.0.0/24"
ADDRESSES = {"alpha": "127.20.0.1", "beta": "127.20.0.2", "gamma": "127.20.0.3"}
HOST_CHANGES = ("create_monitor", "create_service", "create_osd", "start", "stop", "remove", "remove_osd", "purge")


class Killed(BaseException):
    """Every later change of the node raises it too, so no cleanup takes effect."""


class Node:
    def __init__(self, options, store):
        self.options, self.name, self.tree = options, options.name, store.tree
        self.store = MemoryStore()
        self.store.tree = store.tree
        self.host, self.client = simulated_backend(options)
        for name in HOST_CHANGES:
            self._make_mortal(self.host, name)
        self._make_mortal(self.store, "propose")
        self._make_mortal(self.client, "command", changes.COMMANDS.__contains__)
        self._construct()

    async def restart(self):
        self._construct()
        await self.lock.maintain()
        await self.control.finish_restarts(print)
        await self.recovery.recover()
        await self.configuration.sync()

    async def spec(self, path="/dev/sdc", **settings):
        return OsdSpec(uuid=str(uuid.uuid4()), disk=await self.host.disk(path), **settings)

    def _construct(self):
        self.changes_left, self.latest, folder = float("inf"), None, self.options.state_dir
        self.lock = CephLock(self.name, self.store, time.time, lockout=lambda: "")
        self.approval, wait = StopApproval(self.client, self.lock, 0), Waiting(self.host, self.client, 0.002)
        context = Context(
            self.name, self.store, self.host, self.client, self.lock, self.approval, Records(self.store), wait
        )
        self.configuration = Configuration(context, self.options.address, folder / "fsid", lambda: None)
        self.services, self.osds = Services(context, self.configuration), Osds(context, self.configuration)
        self.monitors = Monitors(context, self.configuration, self.services)
        self.control = DaemonControl(context, folder / "restarts")
        self.removal = Removal(context, self.configuration, self.monitors, self.services, self.osds)
        steps = {"mon": self.monitors, "mgr": self.services, "mds": self.services, "osd": self.osds}
        recover = {kind: each.recover for kind, each in steps.items()}
        self.recovery = Recovery(context, self.configuration, self.control, recover, lambda: True, lambda: self.latest)

    def _make_mortal(self, target, name, is_change=None):
        original = getattr(target, name)

        async def call(*arguments, **named):
            if is_change is None or is_change(arguments[0]):
                await asyncio.sleep(0)  # lets the other nodes interleave
                self.changes_left -= 1
                if self.changes_left < 0:
                    raise Killed
            return await original(*arguments, **named)

        setattr(target, name, call)


@contextlib.asynccontextmanager
async def hosts(folder, *, monitors=3, osds=0):
    """With `monitors=None`, Ceph is only installed. With OSDs, it has the pool `vms`."""
    store, nodes = MemoryStore(), []
    try:
        for number, name in enumerate(ADDRESSES, 1):
            (folder / name).mkdir(parents=True)
            await store.propose([Mkdir(f"nodes/{name}", parents=True)], "root@pam")
            options = Options(name, folder / name, f"127.0.0.{number}", engine="loopback", wire_path=folder / "wire")
            nodes.append(node := Node(options, store))
            await node.host.install(print)
            if monitors is not None:
                await node.configuration.init(NETWORK)
        if monitors:
            await nodes[0].monitors.found(dict([*ADDRESSES.items()][:monitors]))
            await asyncio.gather(*(each.monitors.create(each.name, print) for each in nodes[:monitors]))
        for node in nodes[:osds]:
            await node.osds.create(await node.spec(), print)
            await node.client.command("osd pool create", pool="vms")
            await node.client.init_rbd_pool("vms")
        yield nodes
    finally:
        for node in nodes:
            await node.client.close()


async def assert_consistent(nodes):
    """The store, the hosts and Ceph have the same daemons, and nothing else. Returns their names."""
    tree = nodes[0].tree
    assert nodes[0].lock.holder() is None
    for node in nodes:
        entries = placement.entries_of(tree, node.name)
        assert {each.state for each in entries} <= {"ready"}
        assert sorted(each.daemon for each in entries) == sorted(await node.host.daemons())
        assert {each.uuid for each in entries} - {""} == {each.uuid for each in await node.host.osds()}
    names = set(map(str, placement.all_daemons(tree)))
    if config.is_deployed(tree):
        with Files(nodes[0].options).cluster() as state:
            assert {*state.keys, *(f"mon.{each}" for each in state.monitors)} == names
            assert {f"osd.{number}" for number, each in state.osds.items() if not each.is_destroyed} <= names
            assert sorted(config.mon_host(tree).split()) == sorted(state.monitors.values())
        assert config.sections(tree).keys() <= {"global", *names}
    return names
