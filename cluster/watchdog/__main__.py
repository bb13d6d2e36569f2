"""`python -I -S __main__.py SOCKET [DEVICE]`: feeds the watchdog until a time that it is told, again and again.

At that time it kills the guests that it was told. It feeds on only if they are gone and no reset was asked for.
It imports nothing of Quire's and is locked in memory, so that neither an upgrade nor a full host holds it up.

An order is a datagram `{until_s, marks, reset}` by CLOCK_BOOTTIME; the answer is `{watchdog_s, problem}`. Without
`until_s` it lets the watchdog go, and ends. The last order is saved in `SOCKET.order`, for a restarted process.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import json
import os
import select
import signal
import socket
import stat
import struct
import sys
import time
from collections.abc import Iterator
from typing import Any

TIMEOUT_S = 4  # asked of a device; whoever reads a pipe keeps to it
FEED_S, LOOK_S, ORPHAN_S = 1.0, 0.2, 60.0
ORDER_BYTES_MAX = 1 << 18
LIBC = ctypes.CDLL(None, use_errno=True)  # portable builds of Python have no `os.pidfd_open`
GET_SUPPORT, SET_TIMEOUT, GET_TIMEOUT, MAGIC_CLOSE = 0x80285700, 0xC0045706, 0x80045707, 0x100  # linux/watchdog.h
BOOT_ID = "/proc/sys/kernel/random/boot_id"
MONITOR = b"[lxc monitor] "
IPMI, INTEL_TCO = b"IPMI", b"iTCO_wdt"  # the drivers' identities
IPMI_PARAMETERS = "/sys/module/ipmi_watchdog/parameters"
IPMI_TIMEOUT_S = 10  # the driver's default: each heartbeat waits for the BMC, which can be slow


def read_attribute(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read().strip()
    except OSError:
        return b""


class Device:
    """Without one, `timeout_s` is 0 and `problem` says why."""

    def __init__(self, path: str) -> None:
        self.timeout_s, self.problem, self.lets_go, self._file = 0, "", True, -1
        try:
            if path:
                self._open(path)
            else:
                self.problem = "No watchdog is configured. Set QUIRE_WATCHDOG."
        except OSError as error:
            self.close()
            self.problem = f"{path} cannot be used: {error.strerror}."

    def _open(self, path: str) -> None:
        self._file = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
        found = os.fstat(self._file)
        if stat.S_ISFIFO(found.st_mode):
            self.timeout_s = TIMEOUT_S
            return
        options, _, padded = struct.unpack("II32s", fcntl.ioctl(self._file, GET_SUPPORT, bytes(40)))
        identity = padded.partition(b"\0")[0]
        if identity == IPMI:
            # It implements magic close without advertising it, and has no entry in /sys/class/watchdog.
            if read_attribute(f"{IPMI_PARAMETERS}/action") not in (b"reset", b"power_cycle", b"power_off"):
                raise OSError(0, "it would not reset the host. Load ipmi_watchdog with action=reset")
            wanted_s, nowayout = IPMI_TIMEOUT_S, f"{IPMI_PARAMETERS}/nowayout"
        elif options & MAGIC_CLOSE:
            name = os.path.basename(os.path.realpath(path))
            wanted_s, nowayout = TIMEOUT_S, f"/sys/class/watchdog/{name}{'0' * (name == 'watchdog')}/nowayout"
        else:
            raise OSError(0, "it stops when the process that feeds it dies")
        with contextlib.suppress(OSError):  # some have a fixed time
            fcntl.ioctl(self._file, SET_TIMEOUT, struct.pack("i", wanted_s))
        self.timeout_s = struct.unpack("i", fcntl.ioctl(self._file, GET_TIMEOUT, bytes(4)))[0]
        if identity == INTEL_TCO:
            self.timeout_s *= 2  # depending on the firmware, it resets the host only when it expires a second time
        self.lets_go = read_attribute(nowayout) in (b"0", b"N")

    def feed(self, byte: bytes = b".") -> None:
        if self._file >= 0:
            try:
                os.write(self._file, byte)
            except OSError as error:
                self.timeout_s, self.problem = 0, f"The watchdog cannot be fed: {error.strerror}."

    def close(self) -> None:
        if self._file >= 0:
            self.feed(b"V")
            os.close(self._file)
        self.timeout_s, self._file = 0, -1


def guests(marks: set[bytes]) -> Iterator[int]:
    """A QEMU is known by its name or UUID. A container is known by its monitor's title; its first process is
    killed. What runs inside a container is not looked at."""
    own = os.readlink("/proc/self/ns/pid")
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                words = file.read().split(b"\0")
            named = {word.partition(b",")[0] for at, word in enumerate(words) if words[at - 1] in (b"-name", b"-uuid")}
            if marks & {words[0], *named} and os.readlink(f"/proc/{pid}/ns/pid") == own:
                if words[0].startswith(MONITOR):
                    with open(f"/proc/{pid}/task/{pid}/children", "rb") as file:
                        yield from map(int, file.read().split())
                else:
                    yield int(pid)


def have_ended(marks: set[bytes], dying: dict[int, int]) -> bool:
    """Kills them. One that still writes what it had is not gone, though it has no name any more."""
    for pid in set(guests(marks)) - dying.keys():
        with contextlib.suppress(ProcessLookupError):
            dying[pid] = checked(LIBC.pidfd_open(pid, 0))
            checked(LIBC.pidfd_send_signal(dying[pid], signal.SIGKILL, None, 0))
    ends = select.poll()
    for handle in dying.values():
        ends.register(handle, select.POLLIN)
    gone = {handle for handle, _ in ends.poll(0)}
    for pid in [pid for pid, handle in dying.items() if handle in gone]:
        os.close(dying.pop(pid))
    return not dying


def checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def saved_order(path: str) -> Any:
    boot_id, _, data = read_attribute(path).partition(b" ")
    return json.loads(data) if data and boot_id == read_attribute(BOOT_ID) else None


def save_order(path: str, data: bytes) -> None:
    try:
        with open(f"{path}.new", "wb") as file:
            file.write(read_attribute(BOOT_ID) + b" " + data)
        os.replace(file.name, path)
    except OSError:
        remove(path)  # an older order may lack guests, so a reset is safer than resuming it


def remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


def enforce(order: Any, now_s: float, dying: dict[int, int]) -> tuple[bool, float]:
    """Returns whether to feed the watchdog, and how long to wait afterwards."""
    if order["until_s"] is None:
        return True, FEED_S
    if now_s < order["until_s"]:
        return True, min(FEED_S, order["until_s"] - now_s)
    if not have_ended({each.encode() for each in order["marks"]}, dying):
        return False, LOOK_S
    return not order["reset"], FEED_S


def serve(line: socket.socket, device_path: str) -> None:
    device: Device | None = None
    order, dying = saved_order(order_path := f"{line.getsockname()}.order"), dict[int, int]()
    began_s = time.clock_gettime(time.CLOCK_BOOTTIME)
    while True:
        now_s = time.clock_gettime(time.CLOCK_BOOTTIME)
        if order is None and now_s > began_s + ORPHAN_S:
            return
        feeds, wait_s = enforce(order, now_s, dying) if order else (False, FEED_S)
        # Opening or closing the device restarts its timer, so neither may happen while a reset is due.
        if feeds:
            device = device or Device(device_path)
            device.feed()
        is_resetting = not feeds and device is not None and device.timeout_s
        signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGTERM] if is_resetting else [])
        if not select.select([line], [], [], wait_s)[0]:
            continue
        data, sender = line.recvfrom(ORDER_BYTES_MAX)
        if order and device is None:  # an earlier process left it armed
            device = Device(device_path)
        order = json.loads(data)
        save_order(order_path, data)
        ends = order["until_s"] is None and (device is None or device.lets_go)
        if ends:
            os.unlink(line.getsockname())
            if device is not None:
                device.close()
            remove(order_path)
        elif device is None or not device.timeout_s:
            if device is not None:
                device.close()
            device = Device(device_path)
        answer = {"watchdog_s": device.timeout_s, "problem": device.problem} if device else {}
        with contextlib.suppress(OSError):  # whoever asked has given up
            line.sendto(json.dumps(answer).encode(), socket.MSG_DONTWAIT, sender)
        if ends:
            return


def main(path: str, device_path: str = "") -> None:
    os.umask(0o077)
    with open(f"{path}.lock", "w") as lock, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as line:
        fcntl.flock(lock, fcntl.LOCK_EX)  # one that is ending has it a moment longer
        remove(path)
        line.bind(path)
        LIBC.mlockall(3)  # MCL_CURRENT | MCL_FUTURE; where it is refused, a late feeding only resets
        with contextlib.suppress(OSError):
            os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
        with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w") as score:
            score.write("-1000")
        serve(line, device_path)


if __name__ == "__main__":
    main(*sys.argv[1:])
