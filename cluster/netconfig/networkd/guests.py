"""Keeps systemd-networkd away from the interfaces of guests.

A catch-all such as `Name=en*` or `Type=ether` would detach them from their bridges and run DHCP on them.
"""

from __future__ import annotations

import fnmatch
from collections.abc import Collection

from cluster.netconfig import file_io, tools
from cluster.netconfig.declarative.ini import Document
from cluster.netconfig.networkd import files
from cluster.netconfig.networkd.manager import is_running

PATH = files.RUN / "0-guests-quire.network"
# The ports of VMs, containers and the network test, with an example of each
_PORTS = {"tap[0-9]*i[0-9]*": "tap100i0", "veth[0-9]*i[0-9]*": "veth100i0", "tapprobe[0-9]*": "tapprobe0"}


async def exclude(names: Collection[str]) -> None:
    """Call this before creating interfaces for guest networks, with the names of all of them. Raises Unavailable."""
    if not files.STATE.is_dir():
        return
    local = (each for each in files.units("*.network") if each.path.parent in (files.ETC, files.RUN))
    matches = [each.document for each in local if each.path != PATH]
    claimed = [name for name in (*_PORTS.values(), *sorted(names)) if any(may_match(each, name) for each in matches)]
    patterns = [*_PORTS, *(name for name in claimed if name in names)]
    guard = Document()
    guard.set("Match", "Name", *patterns)
    guard.add("Link", Unmanaged="yes")
    content = guard.render("Written by Quire, which configures the interfaces of guests itself.")
    if content != file_io.read(PATH):
        file_io.write(PATH, content, 0o644)
        if claimed and await is_running():  # a reload can interrupt DHCP, so most hosts are spared it
            await tools.run("networkctl", "reload")


def may_match(network: Document, name: str) -> bool:
    """Whether the file can apply to a virtual interface with this name."""
    if network.get("Match", "PermanentMACAddress") or not network.entries("Match"):
        return False
    patterns = network.words("Match", "Name")
    if not patterns or any(each.startswith("!") for each in patterns):
        return True
    return any(fnmatch.fnmatchcase(name, each.strip("\"'")) for each in patterns)
