"""A cluster of real daemons inside the test, on the simulated Ceph. They call each other without a web server.

async with cluster(made_trio, tmp_path) as rig:
    await rig.deploy()
    await rig.ask(SomeRequest(...), "beta")
    rig["beta"].ceph...
"""

import asyncio
import contextlib
import shutil
import time
from unittest.mock import patch

from cluster import codec
from cluster.control import peer
from cluster.control.ceph_operation_requests import Deploy, ListCephCandidates, ReadCephOperation, StartCephChange
from cluster.control.console_requests import PeerLine
from cluster.control.membership_requests import AddNode
from cluster.control.proof import proof
from cluster.engine import wire
from cluster.errors import PeerError
from cluster.node.certificates.first_start import certificate_paths
from cluster.node.daemon import Daemon, Options
from cluster.node.peer_lines import PeerLines
from cluster.node.store import catch_up
from tests.membership.daemons import NETWORK as LOOPBACK
from tests.waiting import until

ROOT, NETWORK, WAIT_S = "root@pam", "127.20.0.0/24", 60.0
NAMES = ("alpha", "beta", "gamma", "delta")


class Rig:
    def __init__(self, folder, options):
        self.folder, self.options, self.daemons = folder, options, {}

    def __getitem__(self, name):
        return self.daemons[name]

    async def start(self, *names):
        for name in names:
            await self._launch(name)
        await until(self._is_settled)

    async def join(self, name="delta"):
        (self.folder / name).mkdir(0o750, exist_ok=True)
        daemon = self.daemons.get(name) or await self._launch(name)
        await until(lambda: daemon.local_store.tree.find(certificate_paths(name)[0]))  # written with its keys
        added = await self.ask(AddNode(name, {0: daemon.options.address}, apiversion=1))
        daemon.workflow_running.set()
        await daemon.host.install_configuration(added.corosync_conf.encode(), added.corosync_authkey.encode("latin-1"))
        await daemon.host.adopt_cluster(added.cluster_uuid)
        await daemon.host.start_engine()
        await until(self._is_settled)
        daemon.workflow_running.clear()

    async def stop(self, name):
        await self.daemons.pop(name).stop()
        await until(self._is_settled)

    async def ask(self, request, node="alpha"):
        return await self[node].handlers[type(request)](request)

    async def finish(self, upid):
        """The status with which the task ends."""
        return (await self[upid.split(":")[1]].tasks.wait(upid, WAIT_S)).status

    async def disks(self, path, *nodes):
        """The IDs of the disk `path` on these nodes, or else on the first three."""
        found = [disk for node in (await self.ask(ListCephCandidates(ROOT)))["nodes"] for disk in node["disks"]]
        return tuple(each["id"] for each in found if each["path"] == path and each["node"] in (nodes or NAMES[:3]))

    async def change(self, change):
        assert (status := await self.finish(await self.ask(StartCephChange(change, ROOT)))) == "OK", status

    async def deploy(self, **settings):
        """Three monitors, managers and OSDs (on /dev/sdc), and the pool and storage `ceph`."""
        await self.change(Deploy(network=NETWORK, disks=await self.disks("/dev/sdc"), **settings))

    async def progress(self):
        return await self.ask(ReadCephOperation(ROOT))

    async def _launch(self, name):
        address = f"{LOOPBACK}.{101 + NAMES.index(name)}"
        options = {"engine": "loopback", "wire_path": self.folder / "wire.sock", **self.options}
        self.daemons[name] = Daemon(Options(name, self.folder / name, address, **options))
        await self[name].start()
        return self[name]

    def _is_settled(self):
        def sees_all(daemon):
            nodes = state.nodes if (state := daemon.publisher.current()) else ()
            online = {each.name for each in nodes if each.online and each.version}
            is_ready = daemon.local_store.replica.writable or 2 * len(online) <= len(nodes)
            return online == self.daemons.keys() and is_ready

        return all(map(sees_all, self.daemons.values()))


@contextlib.asynccontextmanager
async def cluster(made, folder, **options):
    """`options` are those of every daemon, such as `hypervisor="simulated"`."""
    rig, names = Rig(folder, options), [name for name in NAMES if (made / name).exists()]
    for name in names:
        shutil.copytree(made / name, folder / name, ignore=shutil.ignore_patterns("*.sock"))
        (folder / name).chmod(0o750)

    async def open_line(lines, announcement, wanted):
        if announcement.name not in rig.daemons:
            raise PeerError(f"{announcement.name} is stopped")
        body, node_id = codec.to_json(wanted), lines._node_id()
        signed = proof(lines._key(), node_id, time.time(), body)
        return await rig.ask(PeerLine(node_id=node_id, proof=signed, body=body), announcement.name)

    async def fetch(address, _port, _fingerprint, _node_id, _key, body):
        for daemon in rig.daemons.values():
            if daemon.options.address == address:
                return await catch_up.serve(body, daemon.local_store.disk, daemon.local_store.replica.machine, print)
        raise PeerError(f"{address} is stopped")

    with patch.object(PeerLines, "_open", open_line), patch.object(peer, "fetch", fetch):
        try:
            await rig.start(*names)
            yield rig
        finally:
            await asyncio.gather(*(each.stop() for each in rig.daemons.values()))
            wire.end(folder / "wire.sock")
