"""Takes the kernel to a target, from whatever state it is in."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import Unavailable
from cluster.netconfig import kernel, tools
from cluster.netconfig.direct import commands
from cluster.netconfig.direct.commands import Command
from cluster.netconfig.direct.target import Target, for_change, snapshot
from cluster.netconfig.kernel import State
from cluster.network.host.model import Change

IPV6_SETTINGS = Path("/proc/sys/net/ipv6/conf")
_AUTOCONFIGURATION = ("accept_ra", "autoconf", "use_tempaddr")
_FAILURE = re.compile(r"(.*?)Command failed -:([0-9]+)", re.DOTALL)


def prepare(change: Change, state: State, scratch: Path) -> Target:
    """Return the change's target, and record the way back for `recorded`."""
    target = for_change(change, state)
    (partial := scratch / "kernel.new").write_bytes(codec.to_json(snapshot(state, target)))
    partial.replace(scratch / "kernel.json")
    return target


def recorded(scratch: Path) -> Target:
    try:
        return msgspec.json.decode((scratch / "kernel.json").read_bytes(), type=Target)
    except FileNotFoundError:  # nothing has been changed
        return {}


def takeovers(change: Change) -> dict[str, str]:
    """The source of each interface that takes over another one's addresses."""
    return {each.name: each.addresses_from for each in change.after.values() if each.addresses_from}


async def converge(target: Target, sources: Mapping[str, str] = {}, *, persevere: bool = False) -> None:
    """Raises Unavailable. `persevere` continues after a failure, and reports only what the last pass cannot repair."""
    if not target:
        return
    before = state = await kernel.state()
    with contextlib.suppress(*[Unavailable] * persevere):
        if creating := list(commands.creating(state, target)):
            await _batch("ip", creating)
    if creating:
        state = await kernel.state()
    for name, wanted in target.items():
        master = before.links.get(name, {}).get("master")
        if wanted is not None and master and (name in sources or any(":" in each for each in wanted.addresses)):
            _copy_setting("disable_ipv6", master, name)  # ifupdown2 disables IPv6 on ports
    for name, source in sources.items():
        for setting in _AUTOCONFIGURATION:
            _copy_setting(setting, source, name)
    with contextlib.suppress(*[Unavailable] * persevere):
        await _batch("ip", commands.changing(state, target))
    for name, wanted in target.items():
        if wanted is not None and name in before.links:
            _reset_link(name, before.links[name], target)
    state = await kernel.state()
    await _batch("bridge", commands.port_vlans(before, state, target))
    await _batch("ip", [*commands.creating(state, target), *commands.changing(state, target)])


def _copy_setting(setting: str, source: str, name: str) -> None:
    with contextlib.suppress(OSError):  # IPv6 is disabled
        (IPV6_SETTINGS / name / setting).write_text((IPV6_SETTINGS / source / setting).read_text())


def _reset_link(name: str, was: kernel.Link, target: Target) -> None:
    """What ip(8) cannot do."""
    wanted = target[name]
    assert wanted is not None
    master = next((each for each, link in target.items() if link is not None and name in link.link.ports), None)
    with contextlib.suppress(OSError):
        disabled = IPV6_SETTINGS / name / "disable_ipv6"
        # A new port must forget its routers, and a former port must solicit them.
        if master != was.get("master") and (master or was["master"] in target) and disabled.read_text() == "0\n":
            disabled.write_text("1")
            disabled.write_text("0")
    if kernel.details(was).get("primary") and not wanted.link.bond_primary:
        with contextlib.suppress(FileNotFoundError):
            (kernel.SYSFS_NET / name / "bonding/primary").write_text("\n")


async def _batch(program: str, lines: Iterable[Command]) -> None:
    """All commands run in one process, so that the network is interrupted for only milliseconds."""
    if not (batch := list(lines)):
        return
    ran = await tools.attempt(program, "-force", "-batch", "-", given="".join(f"{each.text}\n" for each in batch))
    failures = [(batch[int(number) - 1], reason) for reason, number in _FAILURE.findall(ran.stderr)]
    for command, reason in failures:
        if command.required:
            raise tools.failed(f"{program} {command.text}", reason)
    if ran.status and (not failures or not ran.stderr[-1].isdigit()):  # a syntax error ends the batch
        raise tools.failed(program, ran.stderr)
