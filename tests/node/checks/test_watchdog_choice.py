"""HA and the host check choose the same watchdog devices. modprobe and the launcher of the process are simulated."""

import functools
import re
import socket

import pytest

from cluster.health.hosts.guest_support import check_guest_support
from cluster.node.availability import watchdog, watchdog_devices
from cluster.process import aio
from cluster.process.base import Result
from tests.node.checks.facts import collector, write
from tests.node.checks.watchdogs import AMT, SOFTDOG, TCO, add_watchdog

pytestmark = pytest.mark.root
OLD_AMT = {"identity": "iamt_wdt"}  # Linux 6.1 does not show the options
UNREADABLE = {"identity": "i6300ESB timer", "options": "0x8180"}
ACTIVE = {"state": "active"}


@pytest.fixture
def modules(tmp_path, monkeypatch):
    modules = {"softdog"}

    async def run(*words, **_):
        if words[0] != "modprobe" or not modules:
            return Result(1, b"", "")
        if "--dry-run" not in words:
            add_watchdog(tmp_path, SOFTDOG)
        return Result(0, b"", "")

    monkeypatch.setattr(aio, "run", run)
    return modules


async def finding(root, setting="/dev/watchdog", **ha):
    facts = (await collector(root, watchdog=setting, **ha).facts()).guests
    (found,) = (each for each in check_guest_support("alpha", facts) if each.code == "watchdog")
    return f"{found.severity}: {found.sentence}"


async def armed(root, monkeypatch, setting="/dev/watchdog"):
    """The devices that HA passes to the process."""
    path, given = root / "w.sock", []

    async def launch(*words, **_):
        given.extend(each for each in words[words.index(str(path)) + 1 :] if each)
        server.bind(str(path))

    monkeypatch.setattr(aio, "launch", launch)
    monkeypatch.setattr(watchdog_devices, "choose", functools.partial(watchdog_devices.choose, root=root))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as server, socket.socket(server.family, server.type) as line:
        await watchdog.HostWatchdog(path, setting, str)._start(line)
    return " ".join(given).replace("/dev/", "")


@pytest.mark.parametrize(
    ("drivers", "reported", "devices"),
    [
        ([], "ok: HA will use the software watchdog", "watchdog0"),
        ([SOFTDOG], "ok: HA will use the software watchdog", "watchdog0"),
        ([TCO], "ok: The watchdog /dev/watchdog is", "watchdog watchdog1"),
        ([UNREADABLE], "ok: The watchdog /dev/watchdog is", "watchdog watchdog1"),
        ([AMT], "info: The watchdog /dev/watchdog on alpha cannot reset the host. HA will use the", "watchdog1"),
        ([OLD_AMT], "info: The watchdog /dev/watchdog on alpha cannot reset the host. HA will use the", "watchdog1"),
        ([AMT, TCO], "ok: The watchdog /dev/watchdog1 is", "watchdog1 watchdog2"),
        ([SOFTDOG, TCO], "ok: The watchdog /dev/watchdog1 is", "watchdog1 watchdog0"),
        ([TCO | ACTIVE], "info: Another program is using", "watchdog watchdog1"),
        ([SOFTDOG | ACTIVE], "warning: Another program is using", "watchdog0"),
    ],
)
async def test_the_default_is_the_first_device_that_resets(tmp_path, monkeypatch, modules, drivers, reported, devices):
    for each in drivers:
        add_watchdog(tmp_path, each)
    assert (await finding(tmp_path)).startswith(reported)
    assert await armed(tmp_path, monkeypatch) == devices


@pytest.mark.parametrize(
    ("drivers", "reported"),
    [([], "warning: .* does not exist"), ([AMT], "warning: .* cannot reset"), ([TCO], "ok: "),
     ([UNREADABLE], "warning: .* cannot be verified")],
)  # fmt: skip
async def test_without_softdog_only_a_readable_timer_passes(tmp_path, modules, drivers, reported):
    modules.clear()
    for each in drivers:
        add_watchdog(tmp_path, each)
    assert re.match(reported, await finding(tmp_path))


@pytest.mark.parametrize(
    ("action", "reported", "devices"),
    [("reset", "ok: The watchdog", "watchdog watchdog1"), ("none", "info: The IPMI watchdog", "watchdog1")],
)
async def test_the_ipmi_watchdog_is_judged_by_its_action(tmp_path, monkeypatch, modules, action, reported, devices):
    add_watchdog(tmp_path, {})
    write(tmp_path, "sys/module/ipmi_watchdog/parameters/action", f"{action}\n")
    assert (await finding(tmp_path)).startswith(reported)
    assert await armed(tmp_path, monkeypatch) == devices


async def test_a_device_that_systemd_holds_is_busy(tmp_path, modules):
    add_watchdog(tmp_path, TCO)
    (tmp_path / "proc/1/fd").mkdir(parents=True)
    (tmp_path / "proc/1/fd/9").symlink_to("/dev/watchdog0")
    assert "Another program is using" in await finding(tmp_path)


@pytest.mark.parametrize(
    ("setting", "reported", "devices"),
    [
        ("", "warning: No watchdog is configured", ""),
        ("/dev/watchdog7", "warning: The watchdog /dev/watchdog7 does not exist", "watchdog7"),
        ("/dev/file", "warning: /dev/file on alpha is not a watchdog", "file"),
        ("/dev/watchdog1", "ok: The watchdog /dev/watchdog1 is", "watchdog1 watchdog2"),
    ],
)
async def test_a_named_device_is_not_replaced_by_another(tmp_path, monkeypatch, modules, setting, reported, devices):
    add_watchdog(tmp_path, TCO)
    add_watchdog(tmp_path, UNREADABLE)
    write(tmp_path, "dev/file")
    assert (await finding(tmp_path, setting)).startswith(reported)
    assert await armed(tmp_path, monkeypatch, setting) == devices


async def test_while_ha_is_armed_the_check_reports_what_it_has_seen(tmp_path, modules):
    add_watchdog(tmp_path, TCO | ACTIVE)
    add_watchdog(tmp_path, SOFTDOG | ACTIVE)
    write(tmp_path, "watchdog.sock")
    assert (await finding(tmp_path)).startswith("ok: ")
    assert re.fullmatch(r"info: .*: Stuck\. HA will use the software .*", await finding(tmp_path, doubt="Stuck."))
    assert "info: Another program" in await finding(tmp_path, doubt="Device or resource busy.")
    assert (await finding(tmp_path, problem="Stuck.", doubt="Stuck.")).startswith("warning: ")
