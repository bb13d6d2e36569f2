"""A node as two processes, its daemon and its pages, to see what each of them costs."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster.node.access.passwords import prepare_hash
from demo.noise import TICKS_PER_S, used_ticks
from demo.visitor import ROOT, TRUSTING, Visited, eventually
from lab import processes

PASSWORD, STARTED_S = "correct horse", 120


@dataclass(frozen=True)
class Pair:
    """`node` speaks its API; `tag` is in the environment of both processes."""

    node: Visited
    daemon: int
    web: int
    tag: str

    def web_cpu_s(self) -> float:
        return used_ticks(self.web) / TICKS_PER_S


def pair(count: int, links: int, address: str, *, stable: bool = False) -> contextlib.AbstractContextManager[Pair]:
    """The first node of a simulated cluster."""
    size = ("--simulated", str(count), "--simulated-links", str(links))
    return services(address, ("--engine", "simulated", *size, *(["--simulated-stable"] if stable else [])))


@contextlib.contextmanager
def services(address: str, options: Sequence[str], *, root: Path = ROOT, redis: bool = False) -> Iterator[Pair]:
    """`root` has the code to run."""
    state = Path(tempfile.mkdtemp(prefix="quire-u"))
    tag = f"QUIRE_BENCH={state}"
    (state / "hash").write_text(prepare_hash(PASSWORD) + "\n")
    environ = {name: value for name, value in os.environ.items() if not name.startswith("QUIRE_")}
    environ |= {"QUIRE_BENCH": str(state), "QUIRE_STATE": str(state), "QUIRE_NAME": "alpha", "QUIRE_ADDRESS": address}
    environ |= {"QUIRE_PASSWORD_HASH_FILE": str(state / "hash")}

    def start(*words: str) -> int:
        command = [sys.executable, str(root / "manage.py"), *words]
        return subprocess.Popen(command, env=environ, stderr=subprocess.DEVNULL).pid

    try:
        if redis:
            server = ["redis-server", str(ROOT / "datacenter/web/redis.conf"), "--unixsocket", f"{state}/redis.sock"]
            subprocess.Popen(server, cwd=state, env=environ, stdout=subprocess.DEVNULL)
            environ["QUIRE_REDIS_URL"] = f"unix://{state}/redis.sock"
        daemon = start("runnode", *options)
        web = start("runweb")
        url = f"https://{address}:8006"
        eventually("the pages answer", lambda: answers(url), STARTED_S)
        socket = str(state / "control.sock")
        node = Visited("alpha", url, socket, [], daemon, [], "root@pam", PASSWORD)
        yield Pair(node.sign_in(), daemon, web, tag)
    finally:
        processes.end_tagged(tag, 5)
        shutil.rmtree(state, ignore_errors=True)


def answers(url: str) -> bool:
    try:
        with urllib.request.urlopen(url, context=TRUSTING, timeout=3) as answer:
            return bool(answer.status == 200)
    except OSError:
        return False
