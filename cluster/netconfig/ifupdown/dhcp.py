"""The DHCP clients that ifup starts: dhclient on Debian 12, dhcpcd on Debian 13.

Both derive their client ID from a stored DUID and the MAC address. An interface with the same MAC address and a copy of
the lease file therefore gets the same lease.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import signal
from collections.abc import Iterator
from pathlib import Path

from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.netconfig import tools

DHCLIENT_LEASES, DHCPCD_LEASES = Path("/var/lib/dhcp"), Path("/var/lib/dhcpcd")
SETTINGS = {"dhclient": Path("/etc/dhcp/dhclient.conf"), "dhcpcd": Path("/etc/dhcpcd.conf")}
STOP_TRIES, STOP_PAUSE_S = 100, 0.1
_LAUNCHERS = ("setsid", "ifup", "sh", "dhclient", "udhcpc")


def check(name: str, family: str, source: str, *, native: bool) -> None:
    """Raises InvalidInput unless the interface can use DHCP, with the settings of `source`."""
    clients = ("dhclient",) if native or family == "inet6" else ("dhclient", "udhcpc", "dhcpcd")
    client = next((each for each in clients if tools.find(each)), "")
    if not client:
        raise InvalidInput(Message("{name} needs a DHCP client. Install the package isc-dhcp-client.", name=name))
    path = SETTINGS.get(client)
    if source and path is not None and path.is_file():
        section = rf'^[^#\n]*interfaces?\b[^#\n]*[\s",]{re.escape(source)}(?![\w.-])'
        text = path.read_text(errors="replace")
        if re.search(section, text, re.MULTILINE) and not re.search(rf"\b{re.escape(name)}\b", text):
            raise InvalidInput(
                Message(
                    "{path} has DHCP settings for {source}. Add the same settings for {name} first.",
                    path=path,
                    source=source,
                    name=name,
                )
            )


def copy_leases(source: str, name: str) -> None:
    for client in ("dhclient", "dhclient6"):
        with contextlib.suppress(FileNotFoundError):
            leases = (DHCLIENT_LEASES / f"{client}.{source}.leases").read_bytes()
            renamed = leases.replace(f'interface "{source}"'.encode(), f'interface "{name}"'.encode())
            _write(DHCLIENT_LEASES / f"{client}.{name}.leases", renamed)
    for suffix in ("lease", "lease6"):
        with contextlib.suppress(FileNotFoundError):
            _write(DHCPCD_LEASES / f"{name}.{suffix}", (DHCPCD_LEASES / f"{source}.{suffix}").read_bytes())


def dhclient(name: str, family: str) -> list[str]:
    """The command that ifupdown2 runs."""
    client, options = ("dhclient", []) if family == "inet" else ("dhclient6", ["-6"])
    files = ["-pf", f"/run/{client}.{name}.pid", "-lf", str(DHCLIENT_LEASES / f"{client}.{name}.leases")]
    return [str(tools.find("dhclient") or "dhclient"), *options, *files, name]


async def stop(name: str, ifup_file: Path) -> None:
    """Stop an interface's clients without releasing the lease, and delete the leased IPv4 address."""
    # A client that still waits for its first lease has no PID file, and ifup may be about to start one.
    pattern = re.compile(rf"/run/(dhclient6?|udhcpc)\.{re.escape(name)}\.pid|{re.escape(str(ifup_file))}")
    for _ in range(STOP_TRIES):
        if not (pids := list(_processes(pattern))):
            break
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        await asyncio.sleep(STOP_PAUSE_S)
    else:
        raise Unavailable(Message("The DHCP client of {name} cannot be stopped.", name=name))
    for client in ("dhclient", "dhclient6", "udhcpc"):
        Path(f"/run/{client}.{name}.pid").unlink(missing_ok=True)
    if tools.find("dhcpcd"):
        await tools.attempt("dhcpcd", "--exit", name)
    await tools.attempt("ip", "-4", "address", "flush", "dev", name, "dynamic")
    for family in ("-4", "-6"):
        await tools.attempt("ip", family, "route", "flush", "dev", name, "proto", "dhcp")


def _processes(pattern: re.Pattern[str]) -> Iterator[int]:
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has ended
            if (folder / "comm").read_text(errors="replace").strip() in _LAUNCHERS:
                command = (folder / "cmdline").read_text(errors="replace")
                if pattern.search(command) and (folder / "ns/net").samefile("/proc/self/ns/net"):  # not a container's
                    yield int(folder.name)


def _write(path: Path, content: bytes) -> None:
    with path.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
