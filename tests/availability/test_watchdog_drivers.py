"""Which kernel drivers are accepted as a watchdog. Their ioctls are simulated; tests/hosts has a real driver."""

import struct

import pytest

from cluster.watchdog import __main__ as program


@pytest.fixture
def opened(tmp_path, monkeypatch):
    devices = []

    def open_device(identity: bytes, options: int, **parameters: str) -> program.Device:
        timeout = [struct.pack("i", 30)]

        def ioctl(_file, request, data):
            if request == program.SET_TIMEOUT:
                timeout[0] = data
            return struct.pack("II32s", options, 1, identity) if request == program.GET_SUPPORT else timeout[0]

        for name, value in parameters.items():
            (tmp_path / name).write_text(f"{value}\n")
        (tmp_path / "device").touch()
        monkeypatch.setattr(program.fcntl, "ioctl", ioctl)
        monkeypatch.setattr(program, "IPMI_PARAMETERS", str(tmp_path))
        devices.append(program.Device(str(tmp_path / "device")))
        return devices[-1]

    yield open_device
    for device in devices:
        device.close()


@pytest.mark.parametrize(("action", "nowayout"), [("reset", "N"), ("power_cycle", "N"), ("power_off", "Y")])
def test_the_ipmi_watchdog_is_accepted_although_it_advertises_nothing(opened, action, nowayout) -> None:
    device = opened(b"IPMI", 0, action=action, nowayout=nowayout)
    assert (device.problem, device.timeout_s, device.lets_go) == ("", 10, nowayout == "N")


def test_an_ipmi_watchdog_without_an_action_is_refused(opened) -> None:
    device = opened(b"IPMI", 0, action="none", nowayout="N")
    assert device.timeout_s == 0 and "action=reset" in device.problem


def test_another_driver_without_magic_close_is_refused(opened) -> None:
    device = opened(b"Other", 0)
    assert device.timeout_s == 0 and "stops when the process" in device.problem


@pytest.mark.parametrize(("identity", "timeout_s"), [(b"Software Watchdog", 4), (b"iTCO_wdt", 8)])
def test_the_reported_timeout_is_the_longest_time_until_the_reset(opened, identity, timeout_s) -> None:
    assert opened(identity, program.MAGIC_CLOSE).timeout_s == timeout_s
