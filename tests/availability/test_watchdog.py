"""The watchdog's real process, with a pipe for its device and sleeping processes for guests."""

import asyncio
import os
import select
import signal
import subprocess
import sys

import psutil
import pytest

from cluster.availability.effects import SetWatchdog
from cluster.availability.timing import WATCHDOG_S
from cluster.node.availability.watchdog import PROGRAM, HostWatchdog, clock_s
from cluster.process.descriptors import open_process, signal_process
from cluster.watchdog import __main__ as program

pytestmark = pytest.mark.slow
SOON_S = 30


def guest(name: str) -> subprocess.Popen:
    return subprocess.Popen(
        [sys.executable, "-S", "-c", "import time; time.sleep(600)", "-name", f"{name},debug-threads=on"]
    )


@pytest.fixture
async def host(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.node.availability.watchdog.SYSTEMD", tmp_path / "none")
    os.mkfifo(tmp_path / "device")
    pipe = os.open(tmp_path / "device", os.O_RDWR | os.O_NONBLOCK)
    name = f"guest=test-{os.getpid()}-"
    watchdog = HostWatchdog(tmp_path / "w.sock", str(tmp_path / "device"), lambda sid: name + sid[3:])
    guests = [guest(f"{name}{vmid}") for vmid in (100, 1000)]
    yield watchdog, pipe, guests
    await watchdog.configure(SetWatchdog())
    for each in guests:
        each.kill()
        each.wait()
    os.close(pipe)


def fed(pipe: int, wait_s: float = SOON_S) -> bytes:
    return os.read(pipe, 4096) if select.select([pipe], [], [], wait_s)[0] else b""


async def test_expiry_kills_only_guarded_guests_and_spares_the_host(host) -> None:
    watchdog, pipe, (own, other) = host
    assert await watchdog.configure(SetWatchdog(clock_s() + 600, frozenset({"vm:100"}))) == WATCHDOG_S
    assert fed(pipe) and own.poll() is None
    await watchdog.configure(SetWatchdog(clock_s(), frozenset({"vm:100"})))
    assert await asyncio.to_thread(own.wait, SOON_S) == -9
    fed(pipe, 0)
    assert fed(pipe) and other.poll() is None


async def test_a_requested_reset_stops_feeding_until_disarmed(host) -> None:
    watchdog, pipe, (own, _) = host
    await watchdog.configure(SetWatchdog(clock_s(), frozenset({"vm:100"}), reset=True))
    await asyncio.to_thread(own.wait, SOON_S)
    for _ in range(3):  # each request is one iteration of its loop
        await watchdog.configure(SetWatchdog(clock_s(), frozenset({"vm:100"}), reset=True))
    await watchdog.configure(SetWatchdog())
    assert fed(pipe) == b"V"


@pytest.mark.parametrize("device", ["/dev/null", "missing"])
async def test_an_unusable_device_is_reported_and_has_no_timeout(tmp_path, monkeypatch, device: str) -> None:
    monkeypatch.setattr("cluster.node.availability.watchdog.SYSTEMD", tmp_path / "none")
    watchdog = HostWatchdog(tmp_path / "w.sock", str(tmp_path / device), str)
    assert await watchdog.configure(SetWatchdog(clock_s() + 600)) == 0 and "cannot be used" in watchdog.problem
    await watchdog.configure(SetWatchdog())


def test_the_ioctl_constants_match_the_kernel_header(tmp_path) -> None:
    names = "WDIOC_GETSUPPORT, WDIOC_SETTIMEOUT, WDIOC_GETTIMEOUT, WDIOC_GETTIMELEFT"
    names += ", (long) WDIOF_MAGICCLOSE, (long) WDIOF_ALARMONLY"
    source = f'#include <linux/watchdog.h>\n#include <stdio.h>\nint main() {{ printf("{"%lu " * 6}", {names}); }}'
    subprocess.run(["gcc", "-x", "c", "-o", tmp_path / "a", "-"], input=source, text=True, check=True)
    ours = program.GET_SUPPORT, program.SET_TIMEOUT, program.GET_TIMEOUT, program.GET_TIME_LEFT
    ours += program.MAGIC_CLOSE, program.ALARM_ONLY
    assert tuple(map(int, subprocess.check_output([tmp_path / "a"]).split())) == ours
    assert program.TIMEOUT_S == WATCHDOG_S


def process_of(folder) -> psutil.Process:
    (found,) = (each for each in psutil.process_iter(["cmdline"]) if f"{folder}/w.sock" in (each.info["cmdline"] or ()))
    return found


def end(folder, pipe: int, how: int = signal.SIGKILL) -> None:
    with open(open_process(process_of(folder).pid), "rb") as handle:
        signal_process(handle.fileno(), how)
        assert select.select([handle], [], [], SOON_S)[0]
    assert b"V" not in fed(pipe, 0)


def start_again(folder) -> None:
    subprocess.run(["setsid", "--fork", *PROGRAM, folder / "w.sock", folder / "device"], check=True)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
async def test_a_restarted_process_feeds_without_a_new_order(host, tmp_path, how) -> None:
    watchdog, pipe, (own, _) = host
    await watchdog.configure(SetWatchdog(clock_s() + 600, frozenset({"vm:100"})))
    end(tmp_path, pipe, how)
    start_again(tmp_path)
    assert fed(pipe).startswith(b".") and own.poll() is None
    await watchdog.configure(SetWatchdog())
    assert fed(pipe).endswith(b"V")


async def test_the_device_of_a_dead_process_is_disarmed(host, tmp_path) -> None:
    watchdog, pipe, _ = host
    await watchdog.configure(SetWatchdog(clock_s() + 600))
    end(tmp_path, pipe)
    await watchdog.configure(SetWatchdog())
    assert fed(pipe).endswith(b"V")


async def test_a_restart_does_not_postpone_fencing(host, tmp_path) -> None:
    """The kernel restarts the timer whenever the device is opened or closed."""
    watchdog, pipe, guests = host
    await watchdog.configure(expired := SetWatchdog(clock_s(), frozenset({"vm:100"}), reset=True))
    await watchdog.configure(expired)
    (first := process_of(tmp_path)).terminate()
    await watchdog.configure(expired)
    assert process_of(tmp_path) == first
    end(tmp_path, pipe)
    guests.append(survivor := guest(f"guest=test-{os.getpid()}-100"))
    start_again(tmp_path)
    assert await asyncio.to_thread(survivor.wait, SOON_S) == -9
    opened = f"/proc/{process_of(tmp_path).pid}/fd"
    assert f"{tmp_path}/device" not in subprocess.run(["ls", "-l", opened], capture_output=True, text=True).stdout  # noqa: ASYNC221
    await watchdog.configure(SetWatchdog())
    assert fed(pipe) == b"V"
