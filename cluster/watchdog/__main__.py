"""`python -I -S __main__.py SOCKET [DEVICE [SOFTDOG]]`: feeds the watchdogs until a time that it is told repeatedly.

At that time it kills the guests that it was told. It feeds on only if they are gone and no reset was asked for.
It imports nothing of Quire's and is locked in memory, so that neither an upgrade nor a full host holds it up.

An order is a datagram `{until_s, marks, reset}` by CLOCK_BOOTTIME; the answer is `{watchdog_s, problem, doubt}`.
Without `until_s` it lets the watchdog go, and ends. The last order is saved in `SOCKET.order`, for a restarted process.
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
from collections.abc import Iterator, Sequence
from typing import Any

TIMEOUT_S = 4  # asked of a device; whoever reads a pipe keeps to it
FEED_S, LOOK_S, ORPHAN_S = 1.0, 0.2, 60.0
ORDER_BYTES_MAX = 1 << 18
LIBC = ctypes.CDLL(None, use_errno=True)  # portable builds of Python have no `os.pidfd_open`
GET_SUPPORT, SET_TIMEOUT, GET_TIMEOUT, GET_TIME_LEFT = 0x80285700, 0xC0045706, 0x80045707, 0x8004570A
MAGIC_CLOSE, ALARM_ONLY = 0x100, 0x400  # linux/watchdog.h
BOOT_ID = "/proc/sys/kernel/random/boot_id"
MONITOR = b"[lxc monitor] "
IPMI, INTEL_TCO, INTEL_AMT, SOFTDOG = b"IPMI", b"iTCO_wdt", b"iamt_wdt", b"Software Watchdog"  # the drivers' identities
IPMI_PARAMETERS = "/sys/module/ipmi_watchdog/parameters"
IPMI_TIMEOUT_S = 10  # the driver's default: each heartbeat waits for the BMC, which can be slow


def clock_s() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def read_attribute(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read().strip()
    except OSError:
        return b""


def refusal(identity: bytes, options: int, ipmi_action: bytes) -> str:
    """Why such a driver cannot fence the host."""
    if identity == IPMI:  # it implements magic close without advertising it
        resets = ipmi_action in (b"reset", b"power_cycle", b"power_off")
        return "" if resets else "it would not reset the host. Load ipmi_watchdog with action=reset"
    if options & ALARM_ONLY or identity == INTEL_AMT:
        return "it only raises an alarm"
    return "" if options & MAGIC_CLOSE else "it stops when the process that feeds it dies"


class Device:
    """Without one, `timeout_s` is 0 and `problem` says why. `counts` is None until the timer has been observed."""

    def __init__(self, path: str, timeout_s: int = TIMEOUT_S) -> None:
        self.path, self.timeout_s, self.problem, self.lets_go, self._file = path, 0, "", True, -1
        self.counts: bool | None = None
        self._left_s, self._observe_until_s = 0, 0.0
        try:
            if path:
                self._open(timeout_s)
            else:
                self.problem = "No watchdog is configured. Set QUIRE_WATCHDOG."
        except OSError as error:
            self.close()
            self.problem = f"{path} cannot be used: {error.strerror}."

    def _open(self, wanted_s: int) -> None:
        self._file = os.open(self.path, os.O_WRONLY | os.O_NONBLOCK)
        found = os.fstat(self._file)
        if stat.S_ISFIFO(found.st_mode):
            self.timeout_s, self.counts = TIMEOUT_S, True
            return
        options, _, padded = struct.unpack("II32s", fcntl.ioctl(self._file, GET_SUPPORT, bytes(40)))
        identity = padded.partition(b"\0")[0]
        if reason := refusal(identity, options, read_attribute(f"{IPMI_PARAMETERS}/action")):
            raise OSError(0, reason)
        if identity == IPMI:  # it has no entry in /sys/class/watchdog
            wanted_s, nowayout = IPMI_TIMEOUT_S, f"{IPMI_PARAMETERS}/nowayout"
        else:
            name = os.path.basename(os.path.realpath(self.path))
            nowayout = f"/sys/class/watchdog/{name}{'0' * (name == 'watchdog')}/nowayout"
        with contextlib.suppress(OSError):  # some have a fixed time
            fcntl.ioctl(self._file, SET_TIMEOUT, struct.pack("i", wanted_s))
        self.timeout_s = self._seconds(GET_TIMEOUT)
        self.counts = True if identity == SOFTDOG else None
        with contextlib.suppress(OSError):  # some drivers cannot read the timer
            self._left_s, self._observe_until_s = self._seconds(GET_TIME_LEFT), clock_s() + self.timeout_s / 2
        if identity == INTEL_TCO:
            self.timeout_s *= 2  # depending on the firmware, it resets the host only when it expires a second time
        self.lets_go = read_attribute(nowayout) in (b"0", b"N")

    def _seconds(self, request: int) -> int:
        return int(struct.unpack("i", fcntl.ioctl(self._file, request, bytes(4)))[0])

    @property
    def is_observed(self) -> bool:
        return self.counts is None and bool(self.timeout_s and self._observe_until_s)

    def feed(self) -> None:
        """Feeding restarts the timer, so it is left out until the timer has moved, for at most half of the timeout."""
        if self.is_observed:
            is_over, before_s = clock_s() >= self._observe_until_s, self._left_s
            with contextlib.suppress(OSError):
                self._left_s = self._seconds(GET_TIME_LEFT)
            if self._left_s >= before_s and not is_over:
                return
            self.counts = self._left_s < before_s
        self._write(b".")

    def _write(self, byte: bytes) -> None:
        if self._file >= 0:
            try:
                os.write(self._file, byte)
            except OSError as error:
                self.timeout_s, self.problem = 0, f"The watchdog cannot be fed: {error.strerror}."

    def close(self) -> None:
        if self._file >= 0:
            self._write(b"V")
            os.close(self._file)
        self.timeout_s, self._file = 0, -1


class Devices:
    """The host's watchdog and softdog. HA relies only on a timer that counts, or on softdog.

    Any other device stays armed all the same, because only hardware can reset a host whose kernel hangs."""

    def __init__(self, paths: Sequence[str]) -> None:
        self._paths, self._all = [each for each in paths if each] or [""], list[Device]()
        self.reopen()

    def reopen(self) -> None:
        """Those that do not work. softdog gets the first one's timeout, because feeding a BMC can take that long."""
        working, opened = {}, list[Device]()
        for device in self._all:
            if device.timeout_s:
                working[device.path] = device
            else:
                device.close()
        for path in self._paths:
            opened.append(working.get(path) or Device(path, max([TIMEOUT_S, *(each.timeout_s for each in opened)])))
        self._all = opened

    @property
    def is_armed(self) -> bool:
        return any(each.timeout_s for each in self._all)

    @property
    def is_observed(self) -> bool:
        return any(each.is_observed for each in self._all)

    @property
    def lets_go(self) -> bool:
        return all(each.lets_go for each in self._all)

    def answer(self) -> dict[str, object]:
        """`doubt` is why HA does not rely on the first device, and `problem` why it relies on none."""
        first = self._all[0]
        doubt = f"The timer of {first.path} does not count down." if first.counts is False else first.problem
        if any(each.timeout_s and each.counts for each in self._all):
            return {"watchdog_s": max(each.timeout_s for each in self._all), "problem": "", "doubt": doubt}
        unproven = f"The timer of {first.path} has not been seen to count down, and softdog is not available."
        return {"watchdog_s": 0, "problem": doubt or unproven, "doubt": doubt}

    def feed(self) -> None:
        for device in self._all:
            device.feed()

    def close(self) -> None:
        for device in self._all:
            device.close()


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


def serve(line: socket.socket, device_paths: Sequence[str]) -> None:
    devices: Devices | None = None
    order, dying = saved_order(order_path := f"{line.getsockname()}.order"), dict[int, int]()
    began_s = clock_s()
    while True:
        now_s = clock_s()
        if order is None and now_s > began_s + ORPHAN_S:
            return
        feeds, wait_s = enforce(order, now_s, dying) if order else (False, FEED_S)
        # Opening or closing the device restarts its timer, so neither may happen while a reset is due.
        if feeds:
            devices = devices or Devices(device_paths)
            devices.feed()
            wait_s = min(wait_s, LOOK_S) if devices.is_observed else wait_s
        is_resetting = not feeds and devices is not None and devices.is_armed
        signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGTERM] if is_resetting else [])
        if not select.select([line], [], [], wait_s)[0]:
            continue
        data, sender = line.recvfrom(ORDER_BYTES_MAX)
        if order and devices is None:  # an earlier process left them armed
            devices = Devices(device_paths)
        order = json.loads(data)
        save_order(order_path, data)
        ends = order["until_s"] is None and (devices is None or devices.lets_go)
        if ends:
            os.unlink(line.getsockname())
            if devices is not None:
                devices.close()
            remove(order_path)
        elif devices is None:
            devices = Devices(device_paths)
        else:
            devices.reopen()
        answer = devices.answer() if devices and not ends else {}
        with contextlib.suppress(OSError):  # whoever asked has given up
            line.sendto(json.dumps(answer).encode(), socket.MSG_DONTWAIT, sender)
        if ends:
            return


def main(path: str, *device_paths: str) -> None:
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
        serve(line, device_paths)


if __name__ == "__main__":
    main(*sys.argv[1:])
