"""Ties the names of NICs to their MAC addresses.

udev names a NIC after its PCI address, which can change when a card or disk is added. Every network manager would then
leave the NIC unconfigured.
"""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from cluster.netconfig import kernel, topology
from cluster.netconfig.manager import Files
from cluster.network.host.model import Change

FOLDER = Path("/etc/systemd/network")
# Only the first matching file applies, so it comes after the administrator's files, and repeats 99-default.link.
_FILE = "98-quire-{name}.link"
_CONTENT = """\
# Written by Quire, so that this NIC keeps its name when its PCI address changes.
[Match]
PermanentMACAddress={mac}

[Link]
Name={name}
AlternativeNamesPolicy=database onboard slot path
"""


def files(change: Change, state: kernel.State) -> Files:
    """For the NICs that a changed interface is built on."""
    nics = {name: link for name, link in state.links.items() if "parentbus" in link and not kernel.kind(link)}
    macs = {name: link.get("permaddr") or link.get("address", "") for name, link in nics.items()}
    counts = Counter(macs.values())  # a virtual function may share its address with a paravirtual NIC
    names = topology.reconfigured(change) & change.after.keys()
    return {
        FOLDER / _FILE.format(name=name): _CONTENT.format(name=name, mac=macs[name]).encode()
        for name in sorted((names | topology.below(change.after, names)) & nics.keys())
        if counts[macs[name]] == 1 and nics[name].get("link_type") == "ether"
    }
