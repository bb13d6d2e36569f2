"""Real daemons on the loopback engine, which a test can kill and restart."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.access import sessions
from cluster.control.blocking import BlockingClient
from cluster.control.membership_requests import CreateCluster, JoinCluster, JoinInfo
from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreList, StoreRead, StoreVerify
from cluster.control.task_requests import TaskList
from cluster.engine import wire
from cluster.errors import QuireError
from cluster.node.access.passwords import prepare_hash
from tests import preloaded
from tests.places import own_network
from tests.waiting import wait_until

ROOT = Path(__file__).resolve().parents[2]
PASSWORD = "correct horse battery"
WORKFLOW_S = 60.0
NETWORK = own_network()


class Node:
    """One daemon as a process, on what it left on disk."""

    def __init__(self, name: str, number: int, folder: Path) -> None:
        self.name, self.address, self.state = name, f"{NETWORK}.{number}", folder / name
        self.wire, self.hash_file = folder / "wire.sock", folder / "hash"
        self.client = BlockingClient(self.state / "control.sock")
        self.process: subprocess.Popen[bytes] | preloaded.Process | None = None
        self.environment: dict[str, str] = {}  # for each of its starts

    def start(self, dies_at: str = "", **environment: str) -> None:
        self.start_without_waiting(dies_at, **environment)
        wait_until(lambda: self.is_ready(), f"{self.name} is ready")

    def start_without_waiting(self, dies_at: str = "", **environment: str) -> None:
        self.state.mkdir(exist_ok=True)
        program = ["-m", "tests.membership.mortal_node", dies_at] if dies_at else ["manage.py", "runnode"]
        settings = {"name": self.name, "state": self.state, "address": self.address, "engine": "loopback",
                    "wire": self.wire, "password-hash-file": self.hash_file}  # fmt: skip
        arguments = [str(part) for key, value in settings.items() for part in (f"--{key}", value)]
        words, own = [*program, *arguments, "--web"], {**self.environment, **environment}
        whole = {**os.environ, "QUIRE_TEST_DIED": str(self.state / f"died-{dies_at}"), **own}
        with (self.state / "node.log").open("ab") as log, open(os.devnull) as nothing:
            if own.keys() <= preloaded.KEPT.keys():
                streams = [nothing.fileno(), log.fileno(), log.fileno()]
                self.process = preloaded.start(words, whole, streams, "site")
            else:  # some variables count only at a process's start
                self.process = subprocess.Popen(
                    [sys.executable, *words], cwd=ROOT, stdin=nothing, stdout=log, stderr=log, env=whole
                )

    def is_ready(self) -> bool:
        assert self.process is not None and self.process.poll() is None, (self.state / "node.log").read_text()[-3000:]
        with contextlib.suppress(QuireError):
            cluster = self.client.call(Status())["cluster"]
            own = next(node for node in cluster["nodes"] if node["local"])
            return bool(own["fingerprint"] and cluster["store"]["writable"])
        return False

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait(20)

    def files(self, folder: str = "") -> dict[str, bytes]:
        """The whole tree, by path; the configuration without its version, which only rises."""
        found: dict[str, bytes] = {}
        for entry in self.client.call(StoreList(folder)):
            path = f"{folder}/{entry['name']}".lstrip("/")
            if entry["type"] == "dir":
                found |= self.files(path)
            else:
                found[path] = unversioned(self.client.call(StoreRead(path))["data"])
        return found

    def everything(self) -> tuple[object, ...]:
        """What must be as before: the tree but for who signed in, its digest where the version did not rise,
        corosync's two files."""
        folder = self.state / "corosync"
        found = [folder / name for name in ("corosync.conf", "authkey") if (folder / name).exists()]
        local = {path.name: (unversioned(path.read_bytes()), path.stat().st_mode) for path in found}
        files = {path: data for path, data in self.files().items() if path != sessions.PATH}
        digest = "" if "corosync.conf" in files else self.client.call(StoreVerify())["digest"]
        return files, local, digest

    def nodes_online(self) -> set[str]:
        return {node["name"] for node in self.client.call(Status())["cluster"]["nodes"] if node["online"]}

    def last_task(self) -> dict[str, object]:
        return self.client.call(TaskList())[0]


def unversioned(data: bytes) -> bytes:
    return b"\n".join(line for line in data.split(b"\n") if b"config_version" not in line)


@pytest.fixture
def node(tmp_path):
    """Fresh stand-alone nodes on one wire, ended whatever happens."""
    (tmp_path / "hash").write_text(prepare_hash(PASSWORD, cheap=True))
    made: list[Node] = []

    def make(name: str, number: int) -> Node:
        made.append(Node(name, number, tmp_path))
        return made[-1]

    yield make
    for one in made:
        one.stop()
    wire.end(tmp_path / "wire.sock")


def finished(node: Node) -> bool:
    return node.last_task()["end_time_s"] is not None


def create(node: Node) -> None:
    node.client.call(CreateCluster("demo"))
    wait_until(lambda: finished(node), "created")
    assert node.last_task()["status"] == "OK"


def begin_join(node: Node, peer: Node) -> None:
    shown = peer.client.call(JoinInfo())["nodelist"][0]
    node.client.call(JoinCluster(peer.address, shown["pve_fp"], PASSWORD))


def wait_for_death(node: Node) -> None:
    assert node.process is not None
    assert node.process.wait(WORKFLOW_S) == -signal.SIGKILL
