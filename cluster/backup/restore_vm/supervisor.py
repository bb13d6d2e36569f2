"""The process that builds and runs one file restore VM: `supervisor CHANNEL_FD BACKUP VERSION SCRATCH`.

It kills the VM when its standard input closes, so also when the daemon dies. Its temporary files have no names.
It prints why the VM has ended, as JSON: an `error`, or the end of the `console` output.
"""

from __future__ import annotations

import contextlib
import json
import os
import resource
import select
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster.backup.archives import layers
from cluster.backup.archives.directory import version_of
from cluster.backup.archives.space import NO_ROOM, has_room
from cluster.backup.restore_vm import initramfs, kernels, qemu
from cluster.control.failures import to_wire
from cluster.errors import Changed, QuireError, TaskFailed, Unavailable
from cluster.hypervisor.kvm import runs_guests
from cluster.message import Message
from cluster.process.blocking import output
from cluster.storage import os_errors
from cluster.storage.backups import chains
from cluster.storage.confinement import confined

AGENT = "cluster.backup.restore_vm.guest.agent"
OVERLAY_BYTES_MAX, CONSOLE_BYTES = 8 << 30, 4000
ROOM_CHECK_MS = 200


def start(channel: int, backup: Path, version: str, scratch: str) -> subprocess.Popen[bytes]:
    if os.uname().machine != "x86_64":
        raise Unavailable(Message("File restore from a VM's backup needs an x86-64 node."))
    program = initramfs.program("qemu-system-x86_64", "qemu-system-x86")
    kernel = kernels.find(kernels.ROOTS, os.uname().release)
    disks = {}
    for key in chains.keys_in(backup):
        with contextlib.suppress(TaskFailed):  # reported when that disk is browsed
            disks[key] = chains.layers_of(backup, key)
    descriptors = {key: _open_with_overlay(chain, scratch) for key, chain in disks.items()}
    if version_of(backup) != version:
        raise Changed(Message("The backup changed while it was being read."))
    with open(root := _temporary(scratch), "wb", closefd=False) as file:
        initramfs.write(file, kernel, AGENT, initramfs.OPTIONAL)
    os.fchmod(root, 0o444)
    boot, kvm = (str(kernel.image), f"/proc/self/fd/{root}"), runs_guests()
    words = [program, *qemu.machine(*boot, kvm=kvm), *qemu.channel(channel), *qemu.disks(descriptors)]
    return subprocess.Popen(
        confined(words, reads=[*boot, *qemu.FIRMWARE], writes=["/dev/kvm"] if kvm else [], is_vm=True),
        pass_fds=[channel, root, *(each for chain in descriptors.values() for each in chain)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def _temporary(scratch: str) -> int:
    with tempfile.TemporaryFile(dir=scratch) as file:
        return os.dup(file.fileno())


def _open_with_overlay(chain: list[Path], scratch: str) -> list[int]:
    overlay, size = _temporary(scratch), str(layers.size_of(chain))
    output("qemu-img", "create", "-q", "-f", "qcow2", f"/proc/self/fd/{overlay}", size, pass_fds=[overlay])
    return [*(os.open(each, os.O_RDONLY | os.O_NOFOLLOW) for each in chain), overlay]


def supervise(vm: subprocess.Popen[bytes], scratch: str) -> str:
    """Returns the end of the console output."""
    assert vm.stdout is not None
    console, tail, poll = vm.stdout.fileno(), b"", select.poll()
    for descriptor in (0, console):
        poll.register(descriptor, select.POLLIN)
    try:
        while 0 not in (ready := dict(poll.poll(ROOM_CHECK_MS))):
            if not has_room(scratch):
                raise TaskFailed(NO_ROOM)
            if ready:
                if not (data := os.read(console, CONSOLE_BYTES)):
                    break
                tail = (tail + data)[-CONSOLE_BYTES:]
    finally:
        vm.kill()
        vm.wait()
    return tail.decode(errors="replace")


def main(channel: str, backup: str, version: str, scratch: str) -> dict[str, object]:
    try:
        resource.setrlimit(resource.RLIMIT_FSIZE, (OVERLAY_BYTES_MAX, OVERLAY_BYTES_MAX))
        Path("/proc/self/oom_score_adj").write_text("1000")  # before any guest, and unlike the daemon
        return {"console": supervise(start(int(channel), Path(backup), version, scratch), scratch)}
    except QuireError as error:
        return {"error": to_wire(error)}
    except OSError as error:
        return {"error": to_wire(os_errors.unavailable(error, backup))}


if __name__ == "__main__":
    sys.stdout.write(json.dumps(main(*sys.argv[1:])))
