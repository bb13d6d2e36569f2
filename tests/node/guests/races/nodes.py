"""A cluster of two daemons that can be paused and killed. Each has its own `local`; both share `nas`."""

from __future__ import annotations

import contextlib
import os
import socket

from cluster.control.membership_requests import CreateCluster
from cluster.control.store_requests import StoreList
from cluster.control.task_requests import TaskList
from cluster.engine import wire
from cluster.node.access.passwords import prepare_hash
from tests import preloaded
from tests.membership.daemons import PASSWORD, Node
from tests.node import trio
from tests.waiting import wait_until


class PausableNode(Node):
    def __init__(self, name, number, folder):
        super().__init__(name, number, folder)
        self.images = {"local": self.state / "vz/images", "nas": folder / "nas/images"}
        self.steps = socket.create_server(str(folder / f"{name}.sock"), family=socket.AF_UNIX)

    def start_without_waiting(self, dies_at=""):
        self.state.mkdir(exist_ok=True)
        options = {"name": self.name, "state": self.state, "address": self.address, "engine": "loopback",
                   "wire": self.wire, "password-hash-file": self.hash_file, "hypervisor": "simulated"}  # fmt: skip
        words = ["-m", f"{__package__}.daemon", self.steps.getsockname(), "--web"]
        words += [f"--{key}={value}" for key, value in options.items()]
        with (self.state / "node.log").open("ab") as log, open(os.devnull) as nothing:
            streams = [nothing.fileno(), log.fileno(), log.fileno()]
            self.process = preloaded.start(words, os.environ | preloaded.KEPT, streams, "site")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def running_tasks(self):
        return [each["upid"] for each in self.client.call(TaskList(10)) if each["end_time_s"] is None]

    def texts(self, *folders):
        """The files in these of the node's own folders in the store, by path."""
        present = {each["name"] for each in self.client.call(StoreList(f"nodes/{self.name}"))}
        listings = (self.files(f"nodes/{self.name}/{each}") for each in folders if each in present)
        return {path: data.decode() for files in listings for path, data in files.items()}


def is_connected(nodes):
    return all(each.is_ready() and len(each.nodes_online()) == 2 for each in nodes)


@contextlib.contextmanager
def two_nodes(folder):
    (folder / "nas").mkdir()
    (folder / "hash").write_text(prepare_hash(PASSWORD, cheap=True))
    alpha, beta = nodes = [PausableNode(name, number, folder) for number, name in enumerate(("alpha", "beta"), 101)]
    try:
        for node in nodes:
            node.start()
        assert trio.finish(alpha, alpha.client.call(CreateCluster("demo"))["upid"]) == "OK"
        assert trio.join(beta, alpha) == "OK"
        wait_until(lambda: is_connected(nodes), "both nodes are online")
        storage = f"dir: nas\n\tpath {folder}/nas\n\tcontent images\n\tshared 1\n"
        trio.write(alpha, "storage.cfg", storage)
        trio.await_read(beta, "storage.cfg", storage)
        yield {each.name: each for each in nodes}
    finally:
        for node in nodes:
            node.steps.close()
            node.stop()
        wire.end(folder / "wire.sock")
