"""Chooses the devices that HA arms, for HA and for the host check. Blocking. Opens none, because opening arms it."""

from __future__ import annotations

import contextlib
import os
import stat
from dataclasses import dataclass
from pathlib import Path

from cluster.health.hosts.facts import WatchdogDevice
from cluster.node.host.files import text_of
from cluster.watchdog import __main__ as program

STANDARD = "/dev/watchdog"


@dataclass(frozen=True, slots=True)
class Choice:
    """`state` describes `path`. The process arms `device` and `softdog`, unless they are empty."""

    path: str
    state: WatchdogDevice
    wants_softdog: bool = False
    softdog: str = ""
    is_softdog_busy: bool = False
    has_readable_timer: bool = False

    @property
    def device(self) -> str:
        return "" if self.path == self.softdog or self.state in ("passive", "unsuitable") else self.path


def choose(setting: str, root: Path = Path("/")) -> Choice:
    """The standard path stands for the first device that can reset the host.

    A busy device is not skipped: an earlier watchdog process may have left it armed."""
    state = _state(setting, root)
    if setting != STANDARD and (state in ("unset", "missing", "invalid") or _at(root, setting).is_fifo()):
        return Choice(setting, state)
    entries = sorted(root.glob("sys/class/watchdog/watchdog*"), key=lambda each: (len(each.name), each.name))
    softdog = next((f"/dev/{each.name}" for each in entries if _identity(each) == program.SOFTDOG), "")
    paths = [setting, *(f"/dev/{each.name}" for each in entries if setting == STANDARD)]
    hardware = [each for each in paths if _identity(_entry(each, root)) != program.SOFTDOG]
    working = (each for each in hardware if _state(each, root) in ("usable", "busy"))
    path = next(working, hardware[0] if hardware else softdog)
    return Choice(
        path,
        _state(path, root),
        wants_softdog=True,
        softdog=softdog,
        is_softdog_busy=_state(softdog, root) == "busy",
        has_readable_timer=(_entry(path, root) / "timeleft").exists(),
    )


def _state(path: str, root: Path) -> WatchdogDevice:
    """`busy` also covers a device that Quire itself has open."""
    if not path:
        return "unset"
    try:
        device = _at(root, path).resolve(strict=True)
        mode = device.stat().st_mode
    except (OSError, RuntimeError):
        return "missing"
    if stat.S_ISFIFO(mode):
        return "usable"
    if not stat.S_ISCHR(mode) or not device.name.startswith("watchdog"):
        return "invalid"
    entry, action = _entry(path, root), text_of(_at(root, program.IPMI_PARAMETERS) / "action").strip().encode()
    # Older drivers, such as IPMI's, have no entry. Linux 6.1 omits `options`; the process sees them when it opens.
    identity = _identity(entry) or (program.IPMI if action else b"")
    options = int(text_of(entry / "options").strip() or hex(program.MAGIC_CLOSE), 16)
    if program.refusal(identity, options, action):
        return "passive" if identity == program.IPMI else "unsuitable"
    names = {f"/dev/{entry.name}", *([STANDARD] if entry.name == "watchdog0" else ())}
    return "busy" if text_of(entry / "state").strip() == "active" or names & _opened_by_init(root) else "usable"


def _entry(path: str, root: Path) -> Path:
    name = os.path.basename(os.path.realpath(_at(root, path)))
    return root / "sys/class/watchdog" / ("watchdog0" if name == "watchdog" else name)


def _identity(entry: Path) -> bytes:
    return text_of(entry / "identity").strip().encode()


def _opened_by_init(root: Path) -> set[str]:
    targets = set()
    with contextlib.suppress(OSError):
        for each in (root / "proc/1/fd").iterdir():
            with contextlib.suppress(OSError):  # closed since it was listed
                targets.add(os.readlink(each))
    return targets


def _at(root: Path, path: str) -> Path:
    return root / path.lstrip("/")
