"""A node in its two shapes, with the real daemon: one process with --web, or daemon and pages as two services."""

from __future__ import annotations

import asyncio
import os
import pwd
import socket as sockets
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from argon2 import PasswordHasher

from cluster.control.blocking import BlockingClient
from cluster.control.status_requests import Status
from datacenter.web.forward import GROUP
from tests import redis_server
from tests.datacenter.launched import PASSWORD, PORT, REDIS_PORT, answers, first_light, node_options, running, sign_in
from tests.datacenter.launched import state as state
from tests.datacenter.served import ADDRESS, ROOT, Served
from tests.datacenter.websocket_line import TEXT, WebSocketLine
from tests.waiting import wait_until

pytestmark = pytest.mark.slow

AS_NOBODY = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
REDIS_URL = f"redis://127.0.0.1:{REDIS_PORT}/0"


def manage(name: str, *options: str) -> list[str]:
    return [sys.executable, "manage.py", name, *options]


def hears_figures(node: Served) -> None:
    """An open page hears of the node's samples, which come every two seconds, for as long as it is open."""
    with node.line() as line:
        socket = WebSocketLine(line, "/live", sign_in(node)["Cookie"])
        assert socket.status == 101
        heard, deadline = 0, time.monotonic() + 20
        while heard < 4 and time.monotonic() < deadline:
            kind, content = socket.receive()
            assert kind == TEXT, content
            heard += b"hx-swap-oob" in content
            socket.send(b'{"seen": 1}')
        assert heard == 4


def test_one_process_is_a_whole_node(state: Path) -> None:
    with running(manage("runnode", "--web", *node_options(state)), state / "log") as process:
        node = Served(process, state, PORT)
        first_light(node)
        hears_figures(node)
    assert PASSWORD not in (state / "log").read_text()


def test_daemon_and_pages_can_be_two_services_with_only_the_socket_between_them(state: Path) -> None:
    socket = state / "alpha" / "control.sock"
    with running(
        manage("runweb"), state / "web-log", QUIRE_SOCKET=str(socket), QUIRE_ADDRESS=ADDRESS, QUIRE_PORT=str(PORT)
    ) as web:
        node = Served(web, state, PORT)
        with running(manage("runnode", *node_options(state)), state / "log"):
            first_light(node)
            hears_figures(node)
            headers = sign_in(node)
        assert node.request("GET", "/api2/json/version", headers=headers)[0].status == 503
        with running(manage("runnode", *node_options(state)), state / "log2"):
            wait_until(lambda: node.request("GET", "/api2/json/version", headers=headers)[0].status == 200)
            hears_figures(node)


@contextmanager
def running_as_nobody(command: list[str], log: Path, folder: Path, **variables: str) -> Iterator[subprocess.Popen[str]]:
    """The command as the user `nobody`, from a place that user can reach wherever this checkout lies."""
    reachable = folder / "checkout"
    reachable.mkdir()
    enter = f"mount --bind {ROOT} {reachable} && cd {reachable} && exec setpriv --reuid=nobody --regid=nogroup "
    shell = [
        "unshare",
        "-m",
        "--propagation",
        "private",
        "sh",
        "-c",
        enter + '--clear-groups --no-new-privs "$@"',
        "sh",
    ]
    with running([*shell, *command], log, **variables) as process:
        yield process


@pytest.fixture
def reachable_state() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="quire-t") as folder:
        os.chmod(folder, 0o711)
        (Path(folder) / "hash").write_text(PasswordHasher(time_cost=1, memory_cost=1024).hash(PASSWORD))
        yield Path(folder)


def test_the_pages_need_no_root_and_their_user_reads_nothing_but_its_certificate(reachable_state: Path) -> None:
    state, socket = reachable_state, reachable_state / "alpha" / "control.sock"
    web = {"QUIRE_SOCKET": str(socket), "QUIRE_ADDRESS": ADDRESS, "QUIRE_PORT": str(PORT)}
    with (
        running(manage("runnode", *node_options(state), "--web-user", "nobody"), state / "log"),
        running_as_nobody(manage("runweb"), state / "web-log", state, **web) as process,
    ):
        first_light(Served(process, state, PORT))
        assert os.stat(f"/proc/{process.pid}").st_uid == pwd.getpwnam("nobody").pw_uid
        # corosync.conf lies open on every host; its key does not.
        public = {"corosync", "corosync/corosync.conf", "corosync/ringid"}
        # So do the folders of the first storage, as /var/lib/vz does; what is in them is not looked at here.
        folders = (path for path in state.glob("alpha/vz/**") if path.is_dir())
        public |= {folder.relative_to(state / "alpha").as_posix() for folder in folders}
        assert set(readable_to_nobody(state / "alpha")) - public == {"tls", "tls/cert.pem", "tls/key.pem"}


def readable_to_nobody(folder: Path) -> list[str]:
    """Files whose content and folders whose names that user can read, of all there are below `folder`."""
    everything = [path for path in folder.rglob("*") if path.is_file() or path.is_dir()]
    assert len(everything) > 5
    look = "import os, sys; print('\\n'.join(path for path in sys.argv[1:] if os.access(path, os.R_OK)))"
    command = [*AS_NOBODY, "/usr/bin/env", "python3", "-c", look]
    listed = subprocess.run([*command, *map(str, everything)], capture_output=True, text=True, check=True, timeout=20)
    return sorted(str(Path(line).relative_to(folder)) for line in listed.stdout.split("\n") if line)


@pytest.fixture
def redis(tmp_path: Path) -> Iterator[None]:
    process = redis_server.start(tmp_path, port=REDIS_PORT)
    yield
    process.kill()
    process.wait()


@pytest.mark.redis
async def test_daemon_and_pages_can_be_two_services_with_redis_between_them(state: Path, redis: None) -> None:
    from channels_redis.pubsub import RedisPubSubChannelLayer

    socket = state / "alpha" / "control.sock"
    variables = {"QUIRE_REDIS_URL": REDIS_URL, "QUIRE_SOCKET": str(socket)}
    web_options = ["--address", ADDRESS, "--port", str(PORT)]
    with (
        running(manage("runnode", *node_options(state)), state / "log", **variables),
        running(manage("runweb", *web_options), state / "web-log", **variables) as web,
    ):
        node = Served(web, state, PORT)
        await asyncio.to_thread(first_light, node)
        await asyncio.to_thread(hears_figures, node)
        layer = RedisPubSubChannelLayer(hosts=[REDIS_URL], prefix="quire")
        channel = await layer.new_channel()
        await layer.group_add(GROUP, channel)
        message = await asyncio.wait_for(layer.receive(channel), 20)
        assert message["type"] == "live.change" and message["source"]
        assert set(message["change"]) - {"$messages"} == {"number", "topic", "value", "at_s"}
        await layer.flush()


def test_a_startup_error_is_reported_in_one_sentence(state: Path) -> None:
    for options, sentence in (
        (["--engine", "udp"], "--engine: 'udp' is not one of corosync, loopback, simulated."),
        (["--port", "0"], "--port: '0' is not a port number"),
        (["--password-hash-file", str(state / "nothing")], "nothing"),
    ):
        ended = subprocess.run(
            manage("runnode", *node_options(state), *options), cwd=ROOT, capture_output=True, text=True, timeout=30
        )
        assert ended.returncode == 1
        assert sentence in ended.stderr and "Traceback" not in ended.stderr


def test_a_node_that_starts_before_its_network_waits_for_the_address_and_says_so(state: Path) -> None:
    """In a network of its own that has no address yet. The daemon does its work meanwhile."""
    address = "192.0.2.9"
    alone = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    command = [*alone, *manage("runnode", "--web", *node_options(state), "--address", address)]
    with sockets.socket(sockets.AF_UNIX, sockets.SOCK_DGRAM) as listener:
        listener.bind(str(state / "notify"))
        listener.settimeout(40)
        with running(command, state / "log", NOTIFY_SOCKET=str(state / "notify")) as process:
            waiting = f"waiting for the address {address}, which this machine does not have yet"
            assert listener.recv(200) == f"EXTEND_TIMEOUT_USEC=30000000\nSTATUS={waiting}".encode()
            daemon = BlockingClient(state / "alpha/control.sock")
            wait_until(lambda: daemon.call(Status())["cluster"]["host_notes"])
            assert daemon.call(Status())["cluster"]["host_notes"][0]["short"] == "Address missing on alpha"
            add = [
                "nsenter",
                "--net",
                "--target",
                str(process.pid),
                "ip",
                "address",
                "add",
                f"{address}/32",
                "dev",
                "lo",
            ]
            subprocess.run(add, check=True, timeout=10)
            while (said := listener.recv(200)).startswith(b"EXTEND_TIMEOUT"):
                pass
            assert said == f"READY=1\nSTATUS=serving {address} port {PORT}".encode()
            wait_until(lambda: not daemon.call(Status())["cluster"]["host_notes"])
    assert (state / "log").read_text().count(waiting) == 1


def test_readiness_and_shutdown_are_reported_to_systemd(state: Path) -> None:
    with sockets.socket(sockets.AF_UNIX, sockets.SOCK_DGRAM) as listener:
        listener.bind(str(state / "notify"))
        listener.settimeout(40)
        variables = {"NOTIFY_SOCKET": str(state / "notify")}
        with running(manage("runnode", "--web", *node_options(state)), state / "log", **variables) as process:
            assert listener.recv(200) == f"READY=1\nSTATUS=serving {ADDRESS} port {PORT}".encode()
            assert answers(Served(process, state, PORT))
        assert listener.recv(200) == b"STOPPING=1"
