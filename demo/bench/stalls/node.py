"""A simulated node with one object of every kind, which returns to that state after each request."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import gc
import re
import shutil
from pathlib import Path
from typing import Any
from unittest import mock

import argon2

from cluster.control.store_requests import StoreWrite
from cluster.errors import QuireError, TaskFailed
from cluster.node.access import secret_hashes
from cluster.node.daemon import Daemon, Options
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.storage.volumes import Volume
from datacenter import gateway
from datacenter.api import envelope, forward, parameters
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.internal_call import endpoint as endpoint_at
from datacenter.web import site
from demo.bench.stalls import examples
from lab.kernel import LabError

STATE, PASSWORD = Path("/tmp/alpha"), Path("/tmp/password.hash")
DEADLINE_S = 60.0
_WRITTEN_IN_BACKGROUND = re.compile(r"priv/lock/|ha/(?!.*\.cfg)|.*lrm_status|corosync\.conf")


class Node:
    """`found` has the identifiers that the node chose for its objects."""

    def __init__(self) -> None:
        """Skips two slow jobs that run in threads: strong password hashes, and years of simulated metrics."""
        hasher = argon2.PasswordHasher(time_cost=1, memory_cost=8, parallelism=1)
        mock.patch.multiple(secret_hashes, _hasher=hasher, NOBODYS=secret_hashes.nobodys(hasher)).start()
        mock.patch("cluster.node.simulation.history.fill").start()
        PASSWORD.write_text(hasher.hash("long-enough"))

    async def start(self) -> None:
        options = Options(
            "alpha",
            STATE,
            "127.0.0.1",
            "simulated",
            simulated_nodes=2,
            simulated_stable=True,
            password_hash_file=PASSWORD,
        )
        site.configure(options.socket, "")
        self.daemon = Daemon(options)
        self._network = asyncio.create_task(self._hurry_network())
        await self.daemon.start()
        async with asyncio.timeout(DEADLINE_S):
            while "nodes/alpha/pve-ssl.pem" not in self._files():  # noqa: ASYNC110 - no event reports it
                await asyncio.sleep(0.01)
        with self.daemon.volumes.simulation(self.daemon.storages.here("local")) as volumes:
            assert volumes is not None
            for name in examples.FILES:
                volumes.kept[name] = Volume(name, name.partition("/")[0], "raw", 1 << 20, 0, 0, None)
        self._ceph: dict[Path, bytes] = {}
        self.found: dict[str, str] = {}
        for step in examples.SETUP:
            try:
                await self.step(step)
            except QuireError as error:
                raise LabError(f"{step}: {error} {error.fields}") from None
        self.found["<backup>"], self.found["<ct-backup>"] = (
            f"local:{volumes.list('backup', guest)[0].name}" for guest in (100, 200)
        )
        self.found["<upid>"] = self.daemon.tasks.list()[0].upid
        written = await gateway.call(StoreWrite("old", b"old"))
        self.found["<revision>"] = ".".join(map(str, written["revision"]))
        self._volumes = volumes
        await self.save()

    async def save(self) -> None:
        """Makes the present state the one that `restore` returns to."""
        self._saved_volumes, self._running = copy.deepcopy(self._volumes), set(await self.daemon.hypervisor.running())
        self._saved, self._version = self._files(), self.daemon.local_store.tree.version

    async def deploy_ceph(self) -> None:
        """From then on, the simulated Ceph is restored too."""
        if not self._ceph:
            for step in examples.CEPH_SETUP:
                await self.step(step)
            files = (STATE / "simulated-ceph.json", *STATE.parent.glob("simulated-ceph/*.json"))
            self._ceph, self._saved = {each: each.read_bytes() for each in files}, self._files()

    async def stop(self) -> None:
        await gateway.client().close()
        await self.daemon.stop()
        self._network.cancel()
        shutil.rmtree(STATE)

    async def _hurry_network(self) -> None:
        """The simulated network alone delivers only every 25 ms."""
        assert self.daemon.environment.world is not None
        while True:
            self.daemon.environment.world.network.run_for(20)
            await asyncio.sleep(0.0005)

    async def call(self, endpoint: Endpoint, given: dict[str, Any], user: str, wait_s: float) -> None:
        """As the API does after authentication. Cancels the call and its tasks after `wait_s`. Raises QuireError."""
        given = {name: self.found.get(each, each) if isinstance(each, str) else each for name, each in given.items()}
        if endpoint.path.startswith("/nodes/{node}"):
            await forward.resolve({"node": given["node"]})
        call = Call(user, "", "https://localhost:8006")
        result = None
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                result = await endpoint.handler(call, parameters.read(endpoint.parameters, given))
        envelope.success("json", result)
        tasks = self.daemon.tasks
        for task in [each for each in tasks.list() if not each.end_time_s]:
            with contextlib.suppress(QuireError):
                await tasks.wait(task.upid, wait_s)
            tasks.stop(task.upid)
            await tasks.wait(task.upid, DEADLINE_S)
        if isinstance(result, str) and result.startswith("UPID:"):
            status = tasks.status(result).status
            if not status.startswith(("OK", "WARNINGS", "stopped")):
                raise TaskFailed(status)

    async def step(self, step: str) -> None:
        method, path, given = examples.read_step(step)
        endpoint = endpoint_at(method, path)
        given = {name: each for name, each in (examples.request(endpoint) | given).items() if each != ""}
        await self.call(endpoint, given, examples.ROOT, DEADLINE_S)

    async def restore(self) -> None:
        members = self.daemon.local_store.tree.read("corosync.conf")
        if self.daemon.background.ended.is_set() or members != self._saved["corosync.conf"]:
            await self.stop()
            await self.start()
            gc.collect()  # or the old daemon would count towards a later request
            return
        daemon = self.daemon
        for host in (daemon.hypervisor, daemon.guests.containers.host):
            for guest_id in (await host.running()).keys() - self._running:
                await host.stop(guest_id)
        for file, data in self._ceph.items():
            file.write_bytes(data)
        saved = self._saved_volumes
        self._volumes.kept, self._volumes.texts = dict(saved.kept), dict(saved.texts)
        self._volumes.snapshots = copy.deepcopy(saved.snapshots)
        if daemon.local_store.tree.version == self._version:
            return
        files = self._files()
        removals: list[AnyOperation] = [
            Remove(path, missing_ok=True)
            for path in files.keys() - self._saved.keys()
            if not _WRITTEN_IN_BACKGROUND.match(path)
        ]
        writes: list[AnyOperation] = []
        for path, data in self._saved.items():
            if files.get(path) != data and not _WRITTEN_IN_BACKGROUND.match(path):
                writes += [Mkdir(path.rpartition("/")[0], parents=True)] if "/" in path else []
                writes.append(Write(path, data))
        if removals or writes:
            await daemon.local_store.driver.propose(removals + writes, user=examples.ROOT, door="api")
        self._version = daemon.local_store.tree.version

    def _files(self) -> dict[str, bytes]:
        tree = self.daemon.local_store.tree
        return {tree.path_of(each.inode): each.data for each in tree.entries.values() if each.data is not None}
