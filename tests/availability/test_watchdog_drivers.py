"""Which kernel drivers HA relies on. Their ioctls and the clock are simulated; tests/hosts has real drivers."""

import errno
import os
import struct
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster.watchdog import __main__ as program

SOFTDOG = b"Software Watchdog"


@dataclass
class Driver:
    """`timer` is `counts`, `stuck` or `unreadable`."""

    identity: bytes
    options: int = program.MAGIC_CLOSE
    timer: str = "counts"
    timeout_s: int = 30


class Kernel:
    def __init__(self, folder):
        self.folder, self.now_s, self.drivers, self.opened = folder, 100.0, {}, []

    def arm(self, *drivers, **parameters):
        for name, value in parameters.items():
            (self.folder / name).write_text(f"{value}\n")
        self.drivers = {self.folder / f"device{number}": each for number, each in enumerate(drivers)}
        for path in self.drivers:
            path.touch()
        self.opened.append(program.Devices(list(map(str, self.drivers))))
        return self.opened[-1]

    def run(self, devices, seconds):
        for _ in range(round(seconds / 0.25)):
            self.now_s += 0.25
            devices.feed()
        return devices.answer()

    def fed(self):
        return [path.read_bytes() for path in self.drivers]

    def ioctl(self, file, request, data):
        driver = self.drivers[Path(os.readlink(f"/proc/self/fd/{file}"))]
        if request == program.GET_SUPPORT:
            return struct.pack("II32s", driver.options, 1, driver.identity)
        if request == program.SET_TIMEOUT:
            (driver.timeout_s,) = struct.unpack("i", data)
        elif request != program.GET_TIMEOUT:
            if driver.timer == "unreadable":
                raise OSError(errno.EOPNOTSUPP, "Operation not supported")
            return struct.pack("i", driver.timeout_s - int(self.now_s - 100) * (driver.timer == "counts"))
        return struct.pack("i", driver.timeout_s)


@pytest.fixture
def kernel(tmp_path, monkeypatch):
    kernel = Kernel(tmp_path)
    monkeypatch.setattr(program.fcntl, "ioctl", kernel.ioctl)
    monkeypatch.setattr(program, "clock_s", lambda: kernel.now_s)
    monkeypatch.setattr(program, "IPMI_PARAMETERS", str(tmp_path))
    yield kernel
    for each in kernel.opened:
        each.close()


def softdog():
    return Driver(SOFTDOG, timer="unreadable")


@pytest.mark.parametrize(("action", "nowayout"), [("reset", "N"), ("power_cycle", "N"), ("power_off", "Y")])
def test_the_ipmi_watchdog_is_accepted_although_it_advertises_nothing(kernel, action, nowayout):
    devices = kernel.arm(Driver(b"IPMI", 0, "unreadable"), action=action, nowayout=nowayout)
    assert (devices.is_armed, devices.lets_go) == (True, nowayout == "N")


def test_softdog_waits_as_long_as_a_slow_bmc(kernel):
    devices = kernel.arm(Driver(b"IPMI", 0, "unreadable"), second := softdog(), action="reset")
    assert devices.answer() == {"watchdog_s": 10, "problem": "", "doubt": ""} and second.timeout_s == 10


@pytest.mark.parametrize(
    ("driver", "reason"),
    [
        (Driver(b"IPMI", 0), "action=reset"),
        (Driver(b"Other", 0), "stops when the process"),
        (Driver(b"Other", program.MAGIC_CLOSE | 0x400), "only raises an alarm"),
    ],
)
def test_a_driver_that_cannot_fence_is_replaced_by_softdog(kernel, driver, reason):
    alone = kernel.run(kernel.arm(driver, action="none"), 3)
    assert alone["watchdog_s"] == 0 and reason in alone["problem"]
    both = kernel.run(kernel.arm(driver, softdog()), 3)
    assert (both["watchdog_s"], both["problem"]) == (4, "") and reason in both["doubt"]
    assert kernel.fed()[0] == b"V"


@pytest.mark.parametrize(("identity", "timeout_s"), [(b"SP5100 TCO timer", 4), (b"iTCO_wdt", 8)])
def test_a_timer_is_relied_on_once_it_has_moved(kernel, identity, timeout_s):
    devices = kernel.arm(Driver(identity))
    assert kernel.run(devices, 0.75)["watchdog_s"] == 0 and kernel.fed() == [b""]
    assert kernel.run(devices, 0.25) == {"watchdog_s": timeout_s, "problem": "", "doubt": ""}
    assert kernel.fed() == [b"."]


@pytest.mark.parametrize(("timer", "reason"), [("stuck", "does not count down"), ("unreadable", "not been seen")])
def test_a_timer_that_is_not_seen_to_count_is_fed_in_time_but_not_relied_on(kernel, timer, reason):
    answer = kernel.run(kernel.arm(Driver(b"iTCO_wdt", timer=timer)), 2)
    assert answer["watchdog_s"] == 0 and reason in answer["problem"]
    assert kernel.fed()[0].startswith(b".")


def test_softdog_covers_a_stuck_timer_and_both_are_disarmed(kernel):
    devices = kernel.arm(Driver(b"iTCO_wdt", timer="stuck"), softdog())
    assert devices.answer()["watchdog_s"] == 8
    kernel.run(devices, 1)
    devices.reopen()  # at each order
    answer = kernel.run(devices, 1)
    assert (answer["watchdog_s"], answer["problem"]) == (8, "") and "does not count down" in answer["doubt"]
    devices.close()
    assert kernel.fed() == [b".V", b"........V"]
