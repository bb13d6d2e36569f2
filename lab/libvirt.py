"""libvirtd on a node of the lab, without systemd and cgroups. As on Debian, QEMU runs under an account of its own."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import signal
import stat
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from lab import processes
from lab.hosts import Lab
from lab.kernel import LabError, until

PRIVATE = ("/etc/libvirt", "/var/cache/libvirt", "/var/log/libvirt")  # for `Lab.up`
SOCKET = "/run/libvirt/libvirt-sock"
START_S = 30.0
ACCOUNTS = {
    "/etc/passwd": ("libvirt-qemu:x:64055:64055::/var/lib/libvirt:/bin/false",),
    "/etc/group": ("kvm:x:64054:", "libvirt-qemu:x:64055:"),
}
QEMU_CONF = """security_driver = "none"
cgroup_controllers = []
stdio_handler = "file"
remember_owner = 0
namespaces = []
"""


def start(lab: Lab, node: str, settings: str = "") -> None:
    """Also after `kill`: the new one finds the machines that run."""
    for file, lines in ACCOUNTS.items():
        known = lab.path(node, file).read_text()
        missing = [f"{line}\n" for line in lines if f"\n{line.partition(':')[0]}:" not in known]
        if missing:
            lab.path(node, file).write_text(known + "".join(missing))
    _update(lab.path(node, "/etc/libvirt/qemu.conf"), QEMU_CONF + settings)
    host = uuid.uuid5(uuid.NAMESPACE_DNS, node)  # the nodes share one mainboard
    _update(lab.path(node, "/etc/libvirt/libvirtd.conf"), f'auth_unix_rw = "none"\nhost_uuid = "{host}"\n')
    _hide_closed_kvm(lab, node)
    lab.path(node, SOCKET).unlink(missing_ok=True)
    lab.spawn(node, ["libvirtd"], log=f"{lab.folder(node)}/libvirtd.log")
    until(lab.path(node, SOCKET).exists, START_S, f"libvirtd does not start on {node}")


def _update(file: Path, text: str) -> None:
    """The node's disk may be full when libvirtd is started again."""
    if not file.exists() or file.read_text() != text:
        file.write_text(text)


def _hide_closed_kvm(lab: Lab, node: str) -> None:
    """Where root can open it and QEMU's account cannot, libvirt probes QEMU anew at every call, for seconds."""
    device = lab.path(node, "/dev/kvm")
    if device.is_char_device() and not device.stat().st_mode & stat.S_IWOTH:
        lab.path(node, "/run/no-kvm").touch(0)
        lab.output(node, ["mount", "--bind", "/run/no-kvm", "/dev/kvm"])


def kill(lab: Lab, node: str) -> None:
    found = [pid for pid, command in lab.processes(node).items() if command.split()[:1] == ["libvirtd"]]
    for pid in found:
        processes.send(pid, signal.SIGKILL)
    if processes.wait_gone(found, START_S):
        raise LabError(f"libvirtd does not die on {node}")


def machines(lab: Lab, node: str) -> dict[int, int]:
    """By guest id, the process of each QEMU."""
    named = ((command.partition(" guest=quire-")[2], pid) for pid, command in lab.processes(node).items())
    return {int(rest.partition(",")[0]): pid for rest, pid in named if rest}


def fill_memory(pid: int, ram_mib: int, mib: int) -> str:
    """Write random bytes to the middle of a guest's RAM, which the lab's guests do not use. Returns their digest."""
    with _ram(pid, ram_mib, mib) as ram:
        for _ in range(mib):
            ram.write(os.urandom(1 << 20))
    return memory_digest(pid, ram_mib, mib)


def memory_digest(pid: int, ram_mib: int, mib: int) -> str:
    digest = hashlib.sha256()
    with _ram(pid, ram_mib, mib) as ram:
        for _ in range(mib):
            digest.update(ram.read(1 << 20))
    return digest.hexdigest()


@contextlib.contextmanager
def _ram(pid: int, ram_mib: int, mib: int) -> Iterator[BinaryIO]:
    """The RAM is the only writable mapping of its size."""
    mappings = re.findall(r"^(\w+)-(\w+) rw-p", Path(f"/proc/{pid}/maps").read_text(), re.MULTILINE)
    (start,) = (int(start, 16) for start, end in mappings if int(end, 16) - int(start, 16) == ram_mib << 20)
    with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
        memory.seek(start + ((ram_mib - mib) << 19))
        yield memory
