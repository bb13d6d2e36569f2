"""The launcher as a real process."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from argon2 import PasswordHasher

from tests.datacenter.served import ADDRESS, ROOT, Served
from tests.places import own_port
from tests.waiting import wait_until

PORT, REDIS_PORT = own_port(), own_port()
PASSWORD = "correct horse"


@contextmanager
def running(command: list[str], log: Path, **variables: str) -> Iterator[subprocess.Popen[str]]:
    """A command that must end by itself, with 0, when it is asked to."""
    with log.open("w") as output:
        process = subprocess.Popen(
            command, cwd=ROOT, stdout=output, stderr=output, text=True, env=os.environ | variables
        )
    try:
        yield process
        process.send_signal(signal.SIGTERM)
        assert process.wait(20) == 0, log.read_text()
    finally:
        process.kill()
        process.wait()


def node_options(state: Path) -> list[str]:
    return [
        "--name", "alpha", "--engine", "loopback", "--state", str(state / "alpha"), "--wire", str(state / "wire"),
        "--address", ADDRESS, "--port", str(PORT), "--password-hash-file", str(state / "hash"),
    ]  # fmt: skip


@pytest.fixture
def state(tmp_path: Path) -> Path:
    (tmp_path / "hash").write_text(PasswordHasher(time_cost=1, memory_cost=1024).hash(PASSWORD))
    return tmp_path


def answers(node: Served) -> bool:
    try:
        return node.request("GET", "/api2/json/access/ticket")[0].status == 200
    except OSError:
        return False


def sign_in(node: Served) -> dict[str, str]:
    """As a browser at the sign-in page; the token is one of the API, which a page would bring along."""
    form = f"username={quote('root@pam')}&password={quote(PASSWORD)}".encode()
    kind = {"Content-Type": "application/x-www-form-urlencoded"}
    _, body = node.request("POST", "/api2/json/access/ticket", form, kind)
    entered, _ = node.request("POST", "/session/sign-in", form, kind)
    cookie = (entered.getheader("Set-Cookie") or "").partition(";")[0]
    return {"Cookie": cookie, "CSRFPreventionToken": json.loads(body)["data"]["CSRFPreventionToken"]}


def first_light(node: Served) -> None:
    """Sign in, create a cluster, and see it on API and page; what the page is told live goes through its socket."""
    wait_until(lambda: answers(node))
    headers = sign_in(node)
    _, page = node.request("GET", "/", headers=headers)
    assert b"Cluster" in page
    upid = json.loads(node.request("POST", "/api2/json/cluster/config", b"clustername=demo", headers)[1])["data"]

    def outcome() -> Any:
        _, body = node.request("GET", f"/api2/json/nodes/alpha/tasks/{quote(upid, safe='')}/status", headers=headers)
        return json.loads(body)["data"].get("exitstatus")

    wait_until(lambda: outcome() is not None)
    assert outcome() == "OK"
    _, body = node.request("GET", "/api2/json/cluster/status", headers=headers)
    assert json.loads(body)["data"][0]["name"] == "demo"
