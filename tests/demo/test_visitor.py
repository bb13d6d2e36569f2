"""Finding a demo node's process."""

import subprocess
import sys
from types import SimpleNamespace

from demo.visitor import Visited
from lab import processes


def test_a_process_that_exits_during_the_search_is_skipped(monkeypatch):
    with subprocess.Popen(["true"]) as exited:
        exited.wait()
    command = [sys.executable, "-c", "print(flush=True); open(0).read()", "--name", "alpha"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        node.stdout.readline()
        monkeypatch.setattr(processes, "tagged", lambda tag: [exited.pid, node.pid])

        assert Visited.find_pid(SimpleNamespace(name="alpha", run=["/demo/alpha/run"])) == node.pid
