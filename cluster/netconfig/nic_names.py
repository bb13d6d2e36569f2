"""Ties the names of NICs to their MAC addresses.

udev names a NIC after its PCI address, which can change when a card or disk is added. Every network manager would then
configure the wrong NIC, or none.

A rename fails if another NIC has the name, even as an alternative name. So every NIC is pinned with all its names, and
the files must be in the initramfs, where udev runs first. There, a NIC without a pin gets no name. Afterwards it gets
its usual name if that is still free, so a replaced card inherits the configuration.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from cluster.netconfig import kernel

FOLDER, RULES = Path("/etc/systemd/network"), Path("/etc/udev/rules.d")
# Only the first matching file applies, so these come after the administrator's files and before 99-default.link.
PINS = "97-quire-*.link"
OLD_PINS = "98-quire-*.link"  # of release 0.4.0: for some NICs only, and with alternative names by PCI address
_PIN = """\
# Written by Quire, so that this NIC keeps its name when its PCI address changes.
[Match]
PermanentMACAddress={mac}

[Link]
Name={name}
"""
_MARK_INITRAMFS = """\
# Written by Quire, for 98-quire.link. USB adapters and virtual functions have no pin, and keep their usual names.
SUBSYSTEM=="net", DEVPATH!="*/usb[0-9]*", TEST!="device/physfn", TEST=="/conf/initramfs.conf", ENV{QUIRE_INITRAMFS}="1"
"""
_DEFER = """\
# Written by Quire. A new NIC is not named in the initramfs, where it could take the name of a pinned NIC.
[Match]
Property=QUIRE_INITRAMFS=1
"""
_IF_TAKEN = """\
# Written by Quire. A new NIC whose usual name belongs to a pinned NIC is named after its MAC address.
SUBSYSTEM!="net", GOTO="quire_end"
KERNEL!="eth*", GOTO="quire_end"
ENV{ID_NET_LINK_FILE}!="*/99-default.link", GOTO="quire_end"
ENV{ID_NET_NAME}!="en*", GOTO="quire_end"
ENV{ID_NET_NAME_MAC}!="?*", GOTO="quire_end"
TEST=="/sys/class/net/$env{ID_NET_NAME}", NAME="$env{ID_NET_NAME_MAC}"
%sLABEL="quire_end"
"""
_IF_ALTERNATIVE = 'ENV{ID_NET_NAME}=="%s", NAME="$env{ID_NET_NAME_MAC}"\n'
_ALTERNATIVE = re.compile(r"^AlternativeName=(en\w+)$", re.MULTILINE)
_NAME = re.compile(r"^(?:Alternative)?Name=(\S+)$", re.MULTILINE)
_MAC = re.compile(r"^PermanentMACAddress=(\S+)$", re.MULTILINE)


def nics(state: kernel.State) -> dict[str, str]:
    """The MAC address of each NIC that can be pinned."""
    physical = {name: link for name, link in state.links.items() if "parentbus" in link and not kernel.kind(link)}
    macs = {name: link.get("permaddr") or link.get("address", "") for name, link in physical.items()}
    counts = Counter(macs.values())  # a virtual function may share its address with a paravirtual NIC
    return {
        name: mac
        for name, mac in macs.items()
        if counts[mac] == 1
        and physical[name].get("link_type") == "ether"
        and name not in state.wireless | state.transient
        # udev names these by MAC address already, and that of a BMC can change at every boot.
        and physical[name]["parentbus"] != "usb"
    }


def files(state: kernel.State, pins: Mapping[Path, str]) -> dict[Path, bytes]:
    """All files, given the present `pins`. A NIC keeps its pin, and loses it only to a card that has replaced it."""
    pins, present = dict(pins), nics(state)
    owners = {path: next(iter(_MAC.findall(text)), "") for path, text in pins.items()}
    for name, mac in sorted(present.items()):
        path = FOLDER / PINS.replace("*", name)
        taken = {each for other, text in pins.items() if other != path for each in _NAME.findall(text)}
        if mac not in owners.values() and owners.get(path) not in present.values() and name not in taken:
            alternatives = (each for each in state.links[name].get("altnames", ()) if each not in taken)
            pins[path] = _PIN.format(name=name, mac=mac) + "".join(f"AlternativeName={each}\n" for each in alternatives)
    if not pins:
        return {}
    reserved = sorted(each for text in pins.values() for each in _ALTERNATIVE.findall(text))
    common = {
        RULES / "79-quire-nic-names.rules": _MARK_INITRAMFS,
        FOLDER / "98-quire.link": _DEFER,
        RULES / "81-quire-nic-names.rules": _IF_TAKEN % "".join(_IF_ALTERNATIVE % each for each in reserved),
    }
    return {path: text.encode() for path, text in (pins | common).items()}
