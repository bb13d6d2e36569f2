"""QEMU monitors that stay connected. Starting `virsh` for each command would slow down the I/O that is being timed."""

from __future__ import annotations

import contextlib
import json
import shlex
import subprocess
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from demo.machines import Machine
from demo.visitor import Visited

DISK = "ua-scsi1"


@dataclass(frozen=True)
class Monitor:
    """`wrap` turns a QMP command into a line of the process's input."""

    process: subprocess.Popen[str]
    wrap: Callable[[str], str]

    def execute(self, name: str, arguments: dict[str, Any] | None = None) -> Any:
        command = json.dumps({"execute": name, "arguments": arguments or {}})
        print(self.wrap(command), file=self.process.stdin, flush=True)
        for line in self.process.stdout or ():
            if (start := line.find('{"return"')) >= 0:
                return json.loads(line[start:])["return"]
            if "error" in line:
                raise RuntimeError(f"{name} failed: {line}")
        raise RuntimeError(f"The monitor closed during {name}.")

    def io(self, command: str) -> None:
        """A command of qemu-io. Those that start with `aio_` are counted like the guest's own requests."""
        self.execute("human-monitor-command", {"command-line": f'qemu-io -d {DISK} "{command}"'})

    def counters(self) -> Any:
        return next(each for each in self.execute("query-blockstats") if each.get("qdev") == DISK)["stats"]


def of_vm(machine: Machine) -> contextlib.AbstractContextManager[Monitor]:
    virsh = (*machine.node.enter, "virsh", "-q", "-c", "qemu:///system")
    return _connected(virsh, lambda command: f"qemu-monitor-command quire-{machine.vmid} {shlex.quote(command)}")


@contextlib.contextmanager
def plain_qemu(node: Visited, *options: str) -> Iterator[Monitor]:
    """On the node, so that it reaches a storage over the same network as the node's VMs."""
    command = (
        *node.enter,
        "qemu-system-x86_64",
        "-nodefaults",
        "-display",
        "none",
        "-m",
        "32",
        "-qmp",
        "stdio",
        *options,
    )
    with _connected(command, str) as monitor:
        try:
            monitor.execute("qmp_capabilities")
            yield monitor
        finally:
            monitor.execute("quit")


@contextlib.contextmanager
def _connected(command: Sequence[str], wrap: Callable[[str], str]) -> Iterator[Monitor]:
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True) as process:
        yield Monitor(process, wrap)
