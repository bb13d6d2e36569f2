"""The QEMU process of one host: its hardware, its monitor, and saving its memory."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import shlex
import socket
import subprocess
import threading
from pathlib import Path
from typing import Any

from lab.debian_hosts import switch
from lab.kernel import LabError, until

MEMORY_MIB, MONITOR_S = 2048, 300
KERNEL_OPTIONS = (
    "root=/dev/vda ro console=ttyS0 net.ifnames=0 loglevel=4 mitigations=off cryptomgr.notests init_on_alloc=0"
    " no_timer_check nosoftlockup"
    " norandmaps"  # QEMU translates a library again for each address at which it is loaded
)
KVM = ("-accel", "kvm", "-cpu", "host")
# An x86-64-v3 CPU with AMD's SVM, the only virtualization extension that QEMU emulates, so that the host has KVM.
CPU = "Nehalem,vendor=AuthenticAMD,+svm,+npt,+aes,+xsave,+xsaveopt,+avx,+avx2,+abm,+bmi1,+bmi2,+f16c,+fma,+movbe"
# The unused second core makes the CPU report `ht` and `cmp_legacy`, as real AMD CPUs do.
EMULATION = ("-accel", "tcg,tb-size=512", "-cpu", CPU, "-smp", "1,maxcpus=2,cores=2")
# The clock counts instructions while the host is busy, so a slow machine causes no timeouts inside the host.
INSTRUCTION_CLOCK = ("-icount", "shift=0,sleep=on")


@functools.cache
def accelerator() -> str:
    """Some sandboxes have a /dev/kvm without hardware support, which cannot boot an ordinary kernel."""
    flags = set(Path("/proc/cpuinfo").read_text().split())
    return "kvm" if flags & {"vmx", "svm"} and os.access("/dev/kvm", os.R_OK | os.W_OK) else "emulation"


@functools.cache
def capture_prefix() -> int:
    """Before version 8, QEMU records each frame together with its virtio-net header."""
    version = subprocess.check_output(["qemu-system-x86_64", "--version"], text=True, timeout=60)
    return 12 if int(version.split()[3].partition(".")[0]) < 8 else 0


def command(image: Path, folder: Path, name: str, number: int, realtime: bool) -> list[str]:
    """A host that boots Linux guests needs `realtime`: with the instruction clock, they hang at random."""
    options = [
        ("-machine", "pc"),
        ("-m", str(MEMORY_MIB)),
        ("-display", "none"),
        ("-uuid", f"00000000-0000-4000-8000-00000000000{number}"),
        ("-kernel", f"{image}/vmlinuz"),
        ("-initrd", f"{image}/initrd.img"),
        ("-append", f"{KERNEL_OPTIONS} lab.name={name} lab.number={number}"),
        ("-rtc", "clock=host"),
        ("-chardev", f"file,id=console,path={folder}/console.log,append=on"),
        ("-serial", "chardev:console"),
        ("-drive", f"file={folder}/disk.qcow2,if=none,id=root,cache=unsafe"),
        ("-device", "virtio-blk-pci,drive=root"),
        ("-device", "virtio-rng-pci"),
        ("-device", "i6300esb"),
    ]
    for index, network in enumerate(switch.NETWORKS):
        options += [
            ("-netdev", f"tap,id={network},ifname={switch.port(network, number)},script=no,downscript=no"),
            ("-device", f"virtio-net-pci,netdev={network},romfile=,mac=52:54:00:00:0{index}:0{number}"),
        ]
    processor = KVM if accelerator() == "kvm" else (*EMULATION, *(() if realtime else INSTRUCTION_CLOCK))
    return ["qemu-system-x86_64", "-nodefaults", "-S", *processor, *(word for option in options for word in option)]


class Qemu:
    """Starts paused. With `memory`, it continues from that saved state instead of booting."""

    def __init__(self, arguments: list[str], memory: Path | None = None) -> None:
        self._events: list[str] = []
        self._lock = threading.Lock()
        self._socket, theirs = socket.socketpair()
        self._socket.settimeout(MONITOR_S)
        monitor = ["-chardev", f"socket,id=monitor,fd={theirs.fileno()}", "-mon", "monitor,mode=control"]
        incoming = ["-incoming", f"exec:cat {shlex.quote(str(memory))}"] if memory else []
        with theirs:
            self._process = subprocess.Popen(
                [*arguments, *monitor, *incoming],
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )
        self._replies = self._socket.makefile()
        self.execute("qmp_capabilities")
        until(lambda: self.execute("query-status")["status"] != "inmigrate", MONITOR_S, "QEMU did not load", 0.2)

    def execute(self, name: str, arguments: dict[str, Any] | None = None) -> Any:
        with self._lock:
            self._socket.sendall(json.dumps({"execute": name, "arguments": arguments or {}}).encode())
            for reply in map(json.loads, self._replies):
                if "event" in reply:
                    self._events.append(reply["event"])
                elif "error" in reply:
                    raise LabError(f"QEMU refused {name}: {reply['error']['desc']}")
                elif "return" in reply:
                    return reply["return"]
        raise LabError(f"QEMU exited with status {self._process.wait(MONITOR_S)}")

    def events(self) -> list[str]:
        """The names of all events so far, such as RESET and WATCHDOG."""
        self.execute("query-status")
        return list(self._events)

    def is_running(self) -> bool:
        return self._process.poll() is None

    def save(self, memory: Path) -> None:
        self.execute("migrate-set-parameters", {"max-bandwidth": 1 << 40})
        self.execute("migrate", {"uri": f"exec:cat >{shlex.quote(str(memory))}"})
        until(lambda: self._migration() in ("completed", "failed"), MONITOR_S, "QEMU did not save", 0.2)
        if self._migration() == "failed":
            raise LabError(f"QEMU could not save to {memory}")

    def _migration(self) -> str:
        return str(self.execute("query-migrate").get("status"))

    def quit(self) -> None:
        """The host gets no warning, but its disk image stays valid."""
        with contextlib.suppress(OSError, LabError):  # it may exit before it replies
            self.execute("quit")
        try:
            self._process.wait(MONITOR_S)
        finally:
            self._process.kill()
            self._replies.close()
            self._socket.close()
