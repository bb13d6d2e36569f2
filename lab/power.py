"""What a real host has beside its processor: a watchdog that resets it, and a power switch that others can use.

Both are played from outside the nodes. A watchdog is a pipe: its first byte arms it, `V` lets it go. The switch is
reached by the fence agent `fence_lab`, which Quire and Pacemaker call as they call any other.
"""

from __future__ import annotations

import contextlib
import os
import select
import shutil
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from lab.hosts import Lab
from lab.kernel import LabError

TIMEOUT_S, LOOK_S = 4.0, 0.05


def watchdog_of(lab: Lab, node: str) -> str:
    return f"{lab.folder(node)}/watchdog"


def switch_of(lab: Lab) -> str:
    return f"{lab.base}/switch.sock"


def install_agent(lab: Lab, node: str) -> None:
    """Until the node is switched off."""
    for folder in ("/run/sbin", "/run/sbin.work"):
        lab.path(node, folder).mkdir(exist_ok=True)
    shutil.copy(Path(__file__).with_name("fence_lab"), lab.path(node, "/run/sbin/fence_lab"))
    layers = "lowerdir=/usr/sbin,upperdir=/run/sbin,workdir=/run/sbin.work"
    if said := lab.output(node, ["mount", "-t", "overlay", "-o", layers, "overlay", "/usr/sbin"]):
        raise LabError(said)


class Power:
    """`resets` and `switched` are the nodes that their watchdog or the switch has ended, in order. They stay off."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.resets, self.switched = lab, list[str](), list[str]()
        self._fed_s: dict[str, float] = {}

    def is_armed(self, node: str) -> bool:
        return node in self._fed_s

    def off(self, node: str) -> None:
        with contextlib.suppress(LabError):  # it is off
            self.lab.kill(node)

    def serve(self, pipes: dict[int, str], switch: socket.socket | None, ended: threading.Event) -> None:
        while not ended.is_set():
            for ready in select.select([*pipes, *filter(None, [switch])], [], [], LOOK_S)[0]:
                if isinstance(ready, socket.socket):
                    self._switch(ready.accept()[0])
                elif os.read(ready, 4096).endswith(b"V"):
                    self._fed_s.pop(pipes[ready], None)
                else:
                    self._fed_s[pipes[ready]] = time.monotonic()
            for node, fed_s in list(self._fed_s.items()):
                if self.lab.init_pid(node) is None:
                    del self._fed_s[node]
                elif time.monotonic() > fed_s + TIMEOUT_S:
                    self.resets.append(node)
                    self.off(node)

    def _switch(self, line: socket.socket) -> None:
        with line:
            line.settimeout(5)
            action, node = line.recv(256).decode().split()
            if action in ("off", "reboot"):
                self.switched.append(node)
                self.off(node)
            line.sendall(b"off" if self.lab.init_pid(node) is None else b"on")


@contextlib.contextmanager
def powered(lab: Lab, watched: Iterable[str]) -> Iterator[Power]:
    """A power switch for all nodes, and a watchdog for those in `watched`."""
    with contextlib.ExitStack() as stack:
        switch = stack.enter_context(socket.create_server(switch_of(lab), family=socket.AF_UNIX))
        stack.callback(os.unlink, switch_of(lab))
        yield stack.enter_context(with_watchdogs(lab, watched, switch))


@contextlib.contextmanager
def with_watchdogs(lab: Lab, watched: Iterable[str], switch: socket.socket | None = None) -> Iterator[Power]:
    power, pipes, ended = Power(lab), {}, threading.Event()
    with contextlib.ExitStack() as stack:
        for node in watched:
            os.mkfifo(watchdog_of(lab, node))
            pipe = os.open(watchdog_of(lab, node), os.O_RDWR)
            pipes[pipe] = node
            stack.callback(os.close, pipe)
            stack.callback(os.unlink, watchdog_of(lab, node))
        if pipes or switch:
            thread = threading.Thread(target=power.serve, args=(pipes, switch, ended), daemon=True)
            thread.start()
            stack.callback(thread.join, 15)
            stack.callback(ended.set)
        yield power
