"""Starts the programs that lease an address, and restores a lease that they do not renew."""

from __future__ import annotations

import asyncio
import shlex
import time
from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import kernel, tools
from cluster.netconfig.direct import target
from cluster.netconfig.file_io import read, write
from cluster.netconfig.kernel import FAMILIES, State

# The unit lasts as long as the DHCP client, and is not stopped before the file systems that need the network.
UNIT = ("ExitType=cgroup", "DefaultDependencies=no", "IgnoreOnIsolate=yes")
START_S, POLL_S = 10.0, 0.1
GRACE_S = 600  # dhclient extends the lifetime of an existing address only at its next renewal
_FOREVER_S = 0xFFFFFFFF
_LEASES = "leases.json"


async def start(script: Path, command: Sequence[str], afterwards: Iterable[str] = ()) -> None:
    """Run the command in the background. Its output and its exit status are kept beside the script."""
    log, status = script.with_suffix(".log"), script.with_suffix(".status")
    status.unlink(missing_ok=True)
    output, result = shlex.quote(str(log)), shlex.quote(str(status))
    lines = [
        f"{shlex.join(command)} >{output} 2>&1",
        "status=$?",
        *afterwards,
        f"echo $status >{result}",
        f"cat {output}",
    ]
    script.write_text("\n".join(lines) + "\n")
    await tools.start("quire-ifup", ["/bin/sh", str(script)], UNIT)


async def check(scripts: dict[Path, str]) -> None:
    """Raises Unavailable if the client of one of these interfaces fails. One that still waits for a lease has not."""
    deadline_s = time.monotonic() + START_S
    for script, name in scripts.items():
        while not (status := read(script.with_suffix(".status"))) and time.monotonic() < deadline_s:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        if status and int(status) and not _has_lease(await kernel.state(), name, "inet"):
            output = " ".join((read(script.with_suffix(".log")) or b"").decode(errors="replace").split())
            reason = output[-300:] or f"exit status {int(status)}"
            raise Unavailable(Message("The DHCP client of {name} did not start: {reason}", name=name, reason=reason))


def record_leases(state: State, names: Iterable[str], scratch: Path) -> None:
    leases = [
        (name, family, _restoring(state, name, family))
        for name in names
        for family in FAMILIES
        if _has_lease(state, name, family)
    ]
    write(scratch / _LEASES, codec.to_json(leases), 0o600)


async def restore_leases(scratch: Path) -> None:
    """Give each interface without a lease the addresses and routes of the recorded one."""
    leases = msgspec.json.decode(read(scratch / _LEASES) or b"[]", type=list[tuple[str, str, list[str]]])
    state = await kernel.state()
    for name, family, commands in leases:
        if not _has_lease(state, name, family):
            await tools.attempt("ip", "-force", "-batch", "-", given="\n".join(commands) + "\n")


def _has_lease(state: State, name: str, family: str) -> bool:
    return any(each.get("dynamic") for each in state.addresses(name, family))


def _restoring(state: State, name: str, family: str) -> list[str]:
    commands = []
    for each in (each for each in state.addresses(name, family) if each.get("dynamic") and not each.get("temporary")):
        lifetime_s = min(each["valid_life_time"] + GRACE_S, _FOREVER_S - 1)
        commands.append(
            f"address replace {kernel.cidr(each)} dev {name} valid_lft {lifetime_s} preferred_lft {lifetime_s}"
        )
    routes = target.routes(state, name, (*target.STATIC_PROTOCOLS, "dhcp"))
    return commands + [each.command("replace", name) for each in routes if each.family == family]
