"""A dead daemon leaves no blocked client and no stale mount. A daemon that cannot mount runs without the mount."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.control.blocking import BlockingClient
from cluster.control.status_requests import ClusterLog, Status
from cluster.control.store_requests import StoreList, StoreRead, StoreWrite
from cluster.errors import QuireError, StoreRefusal
from tests.store.mounted import ROOT, Mounted, force_unmount, mounted, start
from tests.waiting import wait_until

GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.ESTALE)
ADDRESS = f"127.72.{os.getpid() % 250 + 1}.1"


def is_mounted(path: Path) -> bool:
    return any(line.split()[1] == str(path) for line in Path("/proc/self/mounts").read_text().splitlines())


# --- the mount alone --------------------------------------------------------------------------------------------------


@pytest.fixture
def mount(tmp_path: Path) -> Iterator[Mounted]:
    with mounted(tmp_path / "mount") as mount:
        yield mount


def test_pending_calls_fail_when_the_daemon_is_killed(mount: Mounted) -> None:
    (mount.path / "file").write_bytes(b"content")
    told: list[int] = []

    def write() -> None:
        try:
            (mount.path / "new").write_bytes(b"x")
        except OSError as error:
            told.append(error.errno or 0)

    mount.command("hold", True)
    with contextlib.suppress(OSError), open(mount.path / "file", "rb") as reader:  # its own close is refused, too
        writer = threading.Thread(target=write)
        writer.start()
        wait_until(lambda: mount.command("requests").get("flush", 0) > 0, "nothing is flushed")
        mount.server.kill()
        writer.join(10)
        assert not writer.is_alive() and told and told[0] in GONE
        for call in (lambda: os.listdir(mount.path), lambda: reader.read()):
            with pytest.raises(OSError) as refused:
                call()
            assert refused.value.errno in GONE


def test_a_pending_mkdir_blocks_neither_invalidations_nor_the_daemons_exit(
    mount: Mounted,
) -> None:
    """mkdir holds the directory's lock until its reply. A daemon that waits for that lock cannot be killed."""
    (mount.path / "folder").mkdir()
    for name in ("folder/file", "other"):  # close() returns after its invalidations, so none is pending
        (mount.path / name).write_bytes(b"old")
    assert (mount.path / "folder/file").read_bytes() == (mount.path / "other").read_bytes() == b"old"
    failed: list[int] = []

    def make() -> None:
        try:
            (mount.path / "folder/new").mkdir()
        except OSError as error:
            failed.append(error.errno or 0)

    mount.command("hold", True)
    maker = threading.Thread(target=make)
    maker.start()
    wait_until(lambda: mount.command("waiting") > 0, "nothing is made")
    mount.command("remove", "folder/file")
    mount.put("other", b"new")
    wait_until(lambda: (mount.path / "other").read_bytes() == b"new", "a notice waits for another")
    mount.server.kill()
    assert mount.server.wait(5) == -signal.SIGKILL
    maker.join(10)
    assert not maker.is_alive() and failed and failed[0] in GONE


def test_the_next_daemon_mounts_in_the_place_of_a_killed_one(mount: Mounted) -> None:
    mount.server.kill()
    mount.server.wait(10)
    assert is_mounted(mount.path)
    second = start(mount.path)
    try:
        assert second.stdout is not None and json.loads(second.stdout.readline()) == "mounted"
        (mount.path / "file").write_bytes(b"x")
        assert (mount.path / "file").read_bytes() == b"x"
        second.communicate(timeout=15)
        assert not is_mounted(mount.path)
    finally:
        force_unmount(second, mount.path, 0)


@pytest.mark.slow
def test_a_hung_daemon_is_replaced_within_seconds(mount: Mounted) -> None:
    mount.server.send_signal(signal.SIGSTOP)
    second = start(mount.path)
    try:
        assert second.stdout is not None and json.loads(second.stdout.readline()) == "mounted"
        assert os.listdir(mount.path)
        mount.server.kill()
        second.communicate(timeout=15)
    finally:
        force_unmount(second, mount.path, 0)


def test_a_mount_in_use_is_left_alone(mount: Mounted) -> None:
    (mount.path / "file").write_bytes(b"x")
    with pytest.raises(AssertionError, match="another file system in use is there already"):
        mount.run(sys.executable, "-m", "tests.store.mount_server", str(mount.path), cwd=ROOT)
    assert (mount.path / "file").read_bytes() == b"x"


def test_a_killed_writer_does_not_affect_others(mount: Mounted) -> None:
    mount.command("hold", True)
    writer = subprocess.Popen([sys.executable, "-c", f"open({str(mount.path / 'new')!r}, 'w').write('x')"])
    wait_until(lambda: mount.command("requests").get("flush", 0) > 0, "nothing is flushed")
    writer.kill()
    mount.command("hold", False)
    writer.wait(10)  # the process cannot exit before its last flush has a reply
    wait_until(lambda: mount.content("new") == b"x", "what was proposed is not done")
    (mount.path / "other").write_bytes(b"y")


def test_the_daemon_exits_cleanly_after_a_lazy_unmount(mount: Mounted) -> None:
    subprocess.run(["umount", "-l", str(mount.path)], check=True, timeout=10)
    mount.server.communicate(timeout=15)
    assert mount.server.returncode == 0


def test_covered_files_are_listed_and_can_be_imported(tmp_path: Path) -> None:
    folder, beside = tmp_path / "etc" / "pve", tmp_path / "mnt"
    folder.mkdir(parents=True)
    (folder / "storage.cfg").write_text("dir: local\n")
    with mounted(folder) as mount:
        assert "storage.cfg" not in os.listdir(folder)
        assert mount.command("hidden") == ["storage.cfg"]
        beside.mkdir()
        mount.run("mount", "--bind", str(folder.parent), str(beside), cwd=tmp_path)
        try:
            mount.run("cp", str(beside / "pve/storage.cfg"), str(folder), cwd=tmp_path)
            (beside / "pve/storage.cfg").unlink()
        finally:
            mount.run("umount", str(beside), cwd=tmp_path)
        assert mount.command("hidden") == []
        assert mount.content("storage.cfg") == b"dir: local\n"


# --- a whole node -----------------------------------------------------------------------------------------------------


class Node:
    """A stand-alone node as a process, with its store mounted."""

    def __init__(self, folder: Path, mount: Path) -> None:
        self.state, self.mount = folder / "state", mount
        self.client = BlockingClient(self.state / "control.sock")
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        self.state.mkdir(exist_ok=True)
        settings = {"name": "alpha", "state": self.state, "address": ADDRESS, "engine": "loopback",
                    "wire": self.state / "wire.sock", "mount": self.mount}  # fmt: skip
        arguments = [str(part) for key, value in settings.items() for part in (f"--{key}", value)]
        with (self.state / "node.log").open("ab") as log:
            self.process = subprocess.Popen(
                [sys.executable, "manage.py", "runnode", *arguments],
                cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            )  # fmt: skip
        wait_until(self.is_ready, "the node is not ready")

    def is_ready(self) -> bool:
        assert self.process is not None and self.process.poll() is None, self.log()[-3000:]
        with contextlib.suppress(QuireError):
            self.client.call(StoreRead("nodes/alpha/pve-ssl.pem"))
            return bool(self.client.call(Status())["cluster"]["store"]["writable"])
        return False

    def log(self) -> str:
        return (self.state / "node.log").read_text()

    def end(self, how: signal.Signals) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(how)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait(10)
        if how == signal.SIGTERM:
            subprocess.run(["umount", "-l", str(self.mount)], capture_output=True, timeout=10)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    node = Node(tmp_path, tmp_path / "pve")
    watchdog = threading.Timer(90, lambda: node.process is not None and node.process.kill())
    watchdog.start()
    try:
        yield node
    finally:
        watchdog.cancel()
        node.end(signal.SIGTERM)


@pytest.mark.slow
def test_a_node_killed_and_started_again_shows_its_store_again(node: Node) -> None:
    node.start()
    (node.mount / "storage.cfg").write_text("dir: local\n")
    node.end(signal.SIGKILL)
    assert is_mounted(node.mount)
    with pytest.raises(OSError):
        os.listdir(node.mount)
    node.start()
    assert (node.mount / "storage.cfg").read_text() == "dir: local\n"
    told = (node.mount / "storage.cfg").stat()
    assert (told.st_mode & 0o7777, told.st_uid) == (0o640, 0)
    assert (node.mount / "priv/pve-root-ca.key").stat().st_mode & 0o7777 == 0o600
    node.end(signal.SIGTERM)
    assert not is_mounted(node.mount)


@pytest.mark.slow
def test_the_mount_of_a_node_is_its_store(node: Node) -> None:
    node.mount.mkdir()
    (node.mount / "left.cfg").write_text("on the disk")
    node.start()
    wait_until(
        lambda: bool(node.client.call(Status())["cluster"]["host_notes"]), "the file below the mount is not named"
    )
    assert ": left.cfg." in node.client.call(Status())["cluster"]["host_notes"][0]["sentence"]
    assert os.readlink(node.mount / "local") == "nodes/alpha"
    assert (node.mount / "local/pve-ssl.pem").read_bytes() == node.client.call(StoreRead("nodes/alpha/pve-ssl.pem"))[
        "data"
    ]
    (node.mount / "nodes/alpha/qemu-server").mkdir(exist_ok=True)
    (node.mount / "qemu-server/100.conf").write_text("memory: 512\n")
    shown = {
        name: json.loads((node.mount / name).read_text()) for name in (".version", ".members", ".vmlist", ".clusterlog")
    }
    assert shown[".vmlist"]["ids"]["100"] | {"version": 0} == {"node": "alpha", "type": "qemu", "version": 0}
    assert shown[".members"]["nodename"] == "alpha"
    assert shown[".version"]["vmlist"] > 1 and shown[".version"]["starttime"] > 1_600_000_000
    assert "this node has started" in [row["msg"] for row in shown[".clusterlog"]["data"]]
    assert shown[".clusterlog"]["data"][:1] == node.client.call(ClusterLog(1))
    changed = json.loads((node.mount / ".version").read_text())["storage.cfg"]
    node.client.call(StoreWrite("storage.cfg", b"dir: local\n"))
    wait_until(
        lambda: (node.mount / "storage.cfg").read_text() == "dir: local\n", "a change through the API is missing"
    )
    assert json.loads((node.mount / ".version").read_text())["storage.cfg"] == changed + 1


@pytest.mark.slow
def test_a_lock_taken_by_mkdir_guards_writes_that_show_its_token(node: Node) -> None:
    node.start()
    (node.mount / "priv/lock").mkdir(exist_ok=True)
    (node.mount / "priv/lock/storage").mkdir()
    token = next(row["inode"] for row in node.client.call(StoreList("priv/lock")) if row["name"] == "storage")
    node.client.call(StoreWrite("storage.cfg", b"mine", lock="priv/lock/storage", token=token))
    os.rmdir(node.mount / "priv/lock/storage")
    os.mkdir(node.mount / "priv/lock/storage")
    with pytest.raises(StoreRefusal, match="the lock priv/lock/storage was lost"):
        node.client.call(StoreWrite("storage.cfg", b"too late", lock="priv/lock/storage", token=token))
    assert (node.mount / "storage.cfg").read_text() == "mine"


@pytest.mark.slow
def test_a_node_that_cannot_mount_logs_it_and_continues(tmp_path: Path) -> None:
    node = Node(tmp_path, Path("/proc/impossible/pve"))
    try:
        node.start()
        assert "cannot be mounted at /proc/impossible/pve" in node.log()
        assert "The node continues without the mount." in node.log()
        node.client.call(StoreWrite("storage.cfg", b"x"))
        assert node.client.call(StoreRead("storage.cfg"))["data"] == b"x"
    finally:
        node.end(signal.SIGKILL)
