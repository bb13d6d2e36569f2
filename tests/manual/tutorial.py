"""Follows docs/tutorial.md: runs each step's commands on the nodes that the page names, and checks the step's result.

`test_tutorial.py` does so on a demo, and `tests/hosts/test_tutorial.py` on whole Debian hosts.
"""

from __future__ import annotations

import contextlib
import functools
import re
import socket
import subprocess
import threading
import urllib.parse
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from demo.availability import runs_on
from demo.visitor import Visited
from lab import guest
from tests.manual.pages import ROOT, blocks

PAGE = ROOT / "docs/tutorial.md"
NODES = ("alpha", "beta", "gamma")
TARGETS = {"alpha": ("alpha",), "beta": ("beta",), "beta and gamma": ("beta", "gamma"), "every node": NODES}
IMAGE_URL = "https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2"


@dataclass(frozen=True)
class Command:
    node: str
    line: str


def command_blocks() -> list[list[Command]]:
    """The paragraph before each block names its nodes: "On **alpha**:"."""
    lines, found = PAGE.read_text(encoding="utf-8").splitlines(), []
    for block in blocks(PAGE):
        paragraph = "\n".join(lines[: block.line - 1]).rstrip().rpartition("\n\n")[2]
        named = re.search(r"\b[Oo]n \*\*(.+?)\*\*", paragraph)
        assert named, f"{block.page}:{block.line}: the paragraph before the block does not name a node"
        found.append([Command(node, line) for node in TARGETS[named[1]] for line in block.commands()])
    return found


@contextlib.contextmanager
def image_server(folder: Path, node: Visited) -> Iterator[str]:
    """Serves a tiny bootable image in place of Debian's, at an address that `node` can reach. Yields its URL."""
    raw = guest.build(folder / "image.raw", "heartbeat.s", guest.COUNTER_SIZE)
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", raw, folder / "image.qcow2"], check=True, timeout=60)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:  # sends nothing
        probe.connect((urllib.parse.urlsplit(node.url).hostname, 9))
        address = probe.getsockname()[0]
    with ThreadingHTTPServer((address, 0), functools.partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"http://{address}:{server.server_port}/image.qcow2"
        finally:
            server.shutdown()
            thread.join()


@dataclass
class Tutorial:
    """`run_command` returns the output of a command, which must succeed. `replacements` adapt the examples."""

    nodes: Mapping[str, Visited]
    run_command: Callable[[Command], str]
    wait_for: Callable[[str, Callable[[], object]], object]
    replacements: Mapping[str, str]

    def __post_init__(self) -> None:
        self._blocks = command_blocks()
        self._text = PAGE.read_text(encoding="utf-8")

    def run_until_ha(self) -> None:
        """Steps 1 to 6."""
        self._run_block()
        self._form_cluster()
        self._add_storage()
        self._create_vm()
        self._back_up()

    def enable_ha(self) -> None:
        self._run_block()
        self.wait_for("HA protects the VM", lambda: runs_on(self.nodes["alpha"], 100) == "alpha")
        output = self._run_block("service vm:100 (alpha, started)")
        assert re.search(r"vm:100.*beta", output), output

    def observe_failover(self) -> None:
        """Call after alpha has lost power."""
        beta = self.nodes["beta"]
        self.wait_for("the VM fails over", lambda: runs_on(beta, 100) == "beta")
        self._run_block("service vm:100 (beta, started)")
        assert beta.online() == {"beta", "gamma"}
        assert beta.get("/nodes/beta/qemu/100/status/current")["status"] == "running"
        assert self._blocks == [], "the tutorial has commands that were not run"

    def _form_cluster(self) -> None:
        self._run_block()
        self._run_block()
        for name, node in self.nodes.items():
            self.wait_for(f"{name} sees all nodes", lambda node=node: node.sign_in().online() == set(NODES))
        self._run_block("Nodes: 3", "Quorate: Yes")

    def _add_storage(self) -> None:
        self._run_block()
        for name, node in self.nodes.items():
            path = f"/nodes/{name}/storage/nas/status"
            self.wait_for(f"the storage is active on {name}", lambda node=node, path=path: node.get(path)["active"])

    def _create_vm(self) -> None:
        self._run_block("status: running")
        config = self.nodes["alpha"].get("/nodes/alpha/qemu/100/config")
        assert config["scsi0"].startswith("nas:100/") and config["ciuser"] == "alice"

    def _back_up(self) -> None:
        self._run_block("nas:backup/vzdump-qemu-100")
        gamma = self.nodes["gamma"]
        assert [job["id"] for job in gamma.get("/cluster/backup")] == ["nightly"]
        path = "/nodes/gamma/storage/nas/content"
        self.wait_for("another node lists the backup", lambda: gamma.get(path, content="backup", vmid=100))

    def _run_block(self, *promised: str) -> str:
        """Runs the page's next block. The page must quote each `promised` text, and the output must contain it."""
        output = ""
        for command in self._blocks.pop(0):
            line = command.line
            for example, actual in self.replacements.items():
                line = line.replace(example, actual)
            assert "https://" not in line, "a test must not download from the internet"
            output += self.run_command(Command(command.node, line))
        for text in promised:
            assert f"`{text}`" in self._text
            assert text in re.sub(" +", " ", output), output
        return output
