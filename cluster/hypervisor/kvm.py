"""Whether guests really run on this host's /dev/kvm. Inside some virtual machines it is there, and interprets a guest's
instructions one by one: a hundred times slower than QEMU's emulation, until it meets one that it does not know."""

from __future__ import annotations

import tempfile
from pathlib import Path

from cluster.errors import Unavailable
from cluster.process import blocking

DEVICE = Path("/dev/kvm")
# jmp f000:0000. After a reset, the base of CS is invalid in vm86 mode, so KVM would interpret the program on Intel CPUs
# without "unrestricted guest".
FAR_JUMP = bytes.fromhex("ea000000f0")
# mov ecx, 20,000,000 · dec ecx · jnz back · mov al, 42 · out 0xf4, al: a few milliseconds on any processor.
COUNTING = bytes.fromhex("66b9002d3101 6649 75fc b02a e6f4")
COUNTED = 42 << 1 | 1  # what isa-debug-exit makes QEMU end with
FIRMWARE_BYTES, RESET_BYTES = 1 << 16, 16
PROCESSOR_S = 1  # and not the clock's time, which says how busy the host is
TIMEOUT_S = 20.0


def device_changed_ns() -> int:
    """When the device appeared or its permissions last changed; 0 if it is missing."""
    try:
        return DEVICE.stat().st_ctime_ns
    except OSError:
        return 0


def runs_guests(accelerator: str = "kvm", program: bytes = COUNTING) -> bool:
    """Blocking."""
    with tempfile.NamedTemporaryFile() as firmware:
        firmware.write(program.ljust(FIRMWARE_BYTES - RESET_BYTES, b"\0") + FAR_JUMP.ljust(RESET_BYTES, b"\0"))
        firmware.flush()
        command = [
            "prlimit", f"--cpu={PROCESSOR_S}", "qemu-system-x86_64", "-accel", accelerator, "-nodefaults", "-display",
            "none", "-m", "16", "-bios", firmware.name, "-device", "isa-debug-exit,iobase=0xf4",
        ]  # fmt: skip
        try:
            return blocking.run(*command, timeout_s=TIMEOUT_S).status == COUNTED
        except Unavailable:
            return False
