"""The servers that take part: each is one node with stopped VMs and an API token."""

from __future__ import annotations

import compileall
import contextlib
import gzip
import http.client
import json
import secrets
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from demo.bench.pair import services
from demo.visitor import FORM, ROOT, TRUSTING, Refused, Visited, eventually

USER, FIRST_ID, TIMEOUT_S = "root@pam", 900_000, 300.0
SETTINGS = {"memory": 512, "cores": 2, "net0": "virtio,bridge=vmbr0", "ostype": "l26", "tags": "bench"}


class Connection:
    """One kept connection that accepts compressed responses, as the usual HTTP libraries do."""

    def __init__(self, server: Server) -> None:
        self._https = http.client.HTTPSConnection(server.address, context=TRUSTING, timeout=TIMEOUT_S)
        token = f"PVEAPIToken={USER}!{server.token_name}={server.token}"
        self._headers = {"Authorization": token, "Accept-Encoding": "gzip"}

    def call(self, method: str, path: str, **parameters: object) -> Any:
        """Raises Refused."""
        body, headers = (urlencode(parameters), self._headers | FORM) if parameters else (None, self._headers)
        self._https.request(method, f"/api2/json{path}", body, headers)
        response = self._https.getresponse()
        content = response.read()
        if response.status != 200:
            raise Refused(response.status, f"{method} {path}: {response.reason}", {})
        return json.loads(gzip.decompress(content) if response.getheader("Content-Encoding") else content)["data"]

    def close(self) -> None:
        self._https.close()


@dataclass
class Server:
    """`qm` is the command line of the node's own `qm`, if it can be run from here."""

    address: str
    node: str
    token_name: str
    token: str = field(repr=False)
    qm: tuple[str, ...] = ()
    guests: list[int] = field(default_factory=list)

    def connect(self) -> contextlib.closing[Connection]:
        return contextlib.closing(Connection(self))

    def create_vm(self, connection: Connection) -> None:
        """Returns when the task has ended."""
        vmid = FIRST_ID + len(self.guests)
        upid = connection.call("POST", f"/nodes/{self.node}/qemu", vmid=vmid, name=f"bench{vmid}", **SETTINGS)
        self.guests.append(vmid)
        self.finish(connection, upid)

    def finish(self, connection: Connection, upid: str) -> None:
        def exit_status() -> str:
            return str(connection.call("GET", f"/nodes/{self.node}/tasks/{upid}/status").get("exitstatus", ""))

        status = eventually(f"the end of {upid}", exit_status, TIMEOUT_S, pause_s=0.002)
        if not status.startswith(("OK", "WARNINGS")):
            raise Refused(500, f"{upid}: {status}", {})


@contextlib.contextmanager
def _with_guests(node: Visited, count: int, qm: tuple[str, ...] = ()) -> Iterator[Server]:
    name = f"bench{secrets.token_hex(4)}"
    token = node.post(f"/access/users/{USER}/token/{name}", privsep=0)["value"]
    server = Server(urlsplit(node.url).netloc, node.get("/nodes")[0]["node"], name, token, qm)
    try:
        with server.connect() as connection:
            for _ in range(count):
                server.create_vm(connection)
        yield server
    finally:
        if not qm:  # a node that outlives the run
            with server.connect() as connection:
                for vmid in server.guests:
                    server.finish(connection, connection.call("DELETE", f"/nodes/{server.node}/qemu/{vmid}"))
            node.sign_in().delete(f"/access/users/{USER}/token/{name}")


@contextlib.contextmanager
def proxmox(url: str, password: str, count: int) -> Iterator[Server]:
    with _with_guests(Visited("", url, "", [], 0, [], USER, password).sign_in(), count) as server:
        yield server


@contextlib.contextmanager
def quire(address: str, count: int, root: Path = ROOT) -> Iterator[Server]:
    """The daemon, the web server and Redis, as three processes."""
    with services(address, ("--engine", "loopback", "--hypervisor", "simulated"), root=root, redis=True) as here:
        qm = (str(root / ".venv/bin/qm"), "--socket", here.node.socket)
        with _with_guests(here.node, count, qm) as server:
            yield server


@contextlib.contextmanager
def release(name: str, address: str, count: int) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(prefix="quire-b") as folder:
        shutil.unpack_archive(ROOT / f"tests/releases/{name}.tar.xz", folder)
        shutil.copytree(ROOT / "static/vendor", f"{folder}/static/vendor")
        compileall.compile_dir(f"{folder}/cluster", quiet=1)  # as in an installed package
        Path(folder, ".venv").symlink_to(ROOT / ".venv")
        with quire(address, count, Path(folder)) as server:
            yield server
