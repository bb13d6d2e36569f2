"""The files on a disk in a machine's backup, read by GRUB's drivers: ext4, XFS, btrfs, FAT, NTFS, also on LVM.

A guest's file system is a stranger's, so the kernel never mounts it, and the programs that parse the backup's
layers and the file system run in the sandbox.
"""

from __future__ import annotations

import calendar
import contextlib
import json
import re
import shutil
import socket
import subprocess
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from cluster.backup.archives.layers import described
from cluster.backup.archives.programs import output, running
from cluster.errors import NotFound, TaskFailed
from cluster.hypervisor.containers.namespaces import own_mounts
from cluster.message import Message
from cluster.storage import untrusted
from cluster.storage.file_systems import run

PLACE = Path("/run/quire-reading")
DISK = PLACE / "disk"
START_S, DEPTH_MAX = 30.0, 32
_FILE_SYSTEM = re.compile(r"(?m)^\s*(?:Device|Partition) (loop0(?:,\w+)*|lvm/[\w.+-]+): Filesystem type ")
_ENTRY = re.compile(r"(?m)^(DIR|[0-9]+|-+) +(?:([0-9]{14}) )?([^/\n]+)/?$")


@contextlib.contextmanager
def opened(layers: list[Path]) -> Iterator[dict[str, str]]:
    """→ GRUB's names of its file systems, by ours: a partition's number, `disk`, or a logical volume's name."""
    if not shutil.which("grub-fstest"):
        raise TaskFailed(Message("grub-fstest is not installed on this node. Install the package grub-common."))
    own_mounts()
    PLACE.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", str(PLACE))
    ready, address = PLACE / "ready", PLACE / "nbd"
    DISK.touch()
    served = {"driver": "nbd", "server": {"type": "unix", "path": str(address)}, "export": "disk"}
    command = _storage_daemon(served, f"type=fuse,mountpoint={DISK},allow-other=on", "--pidfile", str(ready))
    with _serving(layers, address), running(command) as process:
        end_s = time.monotonic() + START_S
        while process.poll() is None and not ready.exists() and time.monotonic() < end_s:
            time.sleep(0.01)
        if process.poll() is None:
            DISK.chmod(0o444)
            devices = _FILE_SYSTEM.findall(output(*_grub("ls", "--", "-l")).decode(errors="replace"))
            yield {re.sub(r"^(loop0(,[a-z]+)?|lvm/)", "", each) or "disk": f"({each})" for each in devices}
            process.terminate()


@contextlib.contextmanager
def _serving(layers: list[Path], address: Path) -> Iterator[None]:
    """Mounting needs root, so a second, confined process reads the layers and serves the plain disk over NBD."""
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(address))
        address.chmod(0o600)
        listener.listen()
        server = f"addr.type=fd,addr.str={listener.fileno()}"
        words = _storage_daemon(described(layers), "type=nbd", "--nbd-server", server)
        with running(untrusted.command(*words, reads=layers), pass_fds=[listener.fileno()]) as process:
            listener.close()  # if the server fails, its client must not wait
            try:
                yield
            except TaskFailed:
                if not process.poll():
                    raise  # otherwise the server has failed, and `running` reports why
            process.terminate()


def _storage_daemon(disk: dict[str, Any], export: str, *options: str) -> list[str]:
    blockdev = json.dumps(disk | {"node-name": "disk", "read-only": True})
    return ["qemu-storage-daemon", "--blockdev", blockdev, *options, "--export", f"{export},id=disk,node-name=disk"]


def _grub(*words: str) -> list[str]:
    """GRUB lists the root directory before it opens a file of the host."""
    return untrusted.command("grub-fstest", str(DISK), *words, reads=[DISK, "/"])


def listing(folder: str) -> list[dict[str, Any]]:
    """`folder` begins with GRUB's name of a file system. A link is told as what it leads to."""
    said = output(*_grub("ls", "--", "-la", f"{folder}/")).decode(errors="replace")
    return [
        {"name": name, "type": "d" if size == "DIR" else "f" if size.isdecimal() else "l"}
        | ({"size": int(size)} if size.isdecimal() else {})
        | ({"mtime": _time_of(when)} if when else {})
        for size, when, name in _ENTRY.findall(said)
        if name not in (".", "..")
    ]


def entry_of(device: str, path: str) -> dict[str, Any]:
    folder, _, name = path.rpartition("/")
    found = next((each for each in listing(device + folder) if each["name"] == name), None) if name else {"type": "d"}
    if found is None:
        raise NotFound(f"The backup does not contain {path}.")
    return found


def extract(device: str, path: str, target: IO[bytes]) -> bool:
    """→ whether it is a folder, which becomes a tar."""
    if entry_of(device, path)["type"] != "d":
        with running(_grub("cat", device + path), stdout=target):
            return False
    with tarfile.open(fileobj=target, mode="w|") as tar:
        _add(tar, device + path, path.rpartition("/")[2] or ".", 0)
    return True


def _add(tar: tarfile.TarFile, folder: str, name: str, depth: int) -> None:
    if depth > DEPTH_MAX:
        raise TaskFailed(f"{name} is nested too deeply. Choose a subdirectory.")
    for entry in listing(folder):
        path, member = f"{folder}/{entry['name']}", tarfile.TarInfo(f"{name}/{entry['name']}")
        member.mtime, member.size = entry.get("mtime", 0), entry.get("size", 0)
        if entry["type"] == "d":
            member.type, member.mode = tarfile.DIRTYPE, 0o755
            tar.addfile(member)
            _add(tar, path, member.name, depth + 1)
        elif entry["type"] == "f":
            with running(_grub("cat", path), stdout=subprocess.PIPE) as process:
                tar.addfile(member, process.stdout)


def _time_of(digits: str) -> int:
    with contextlib.suppress(ValueError):
        return calendar.timegm(time.strptime(digits, "%Y%m%d%H%M%S"))
    return 0
