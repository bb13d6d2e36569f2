"""Reads and edits MTUs, which an option sets, or a hook in any stanza. Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass

from cluster.netconfig import references
from cluster.netconfig.ifupdown import hooks
from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.network.host.topology import DYNAMIC


@dataclass(frozen=True)
class _Setting:
    name: str
    mtu: int
    stanza: Block
    line: Line


def read(document: Document) -> dict[str, int]:
    return {each.name: each.mtu for each in _settings(document)}


def write(document: Document, name: str, mtu: int) -> None:
    """Raises InvalidInput for a hook that would set another MTU and cannot be updated."""
    found = [each for each in _settings(document) if each.name == name]
    if mtu != (found[-1].mtu if found else 0):
        _refuse_unknown_hooks(document, name)
        for each in found:
            number = rf"(?<![\w.]){each.mtu}\b"
            if mtu and not each.line.is_hook:
                each.line.set_word(1, str(mtu))
            elif mtu and len(re.findall(number, each.line.text)) == 1:
                each.line.text = re.sub(number, str(mtu), each.line.text)
            elif not mtu and (not each.line.is_hook or hooks.only_command(each.stanza, each.line)):
                each.stanza.remove(each.line)
            else:
                raise references.refusal(each.stanza.path, each.line.text, name)

    def has_option(stanza: Block) -> bool:
        return document.native or stanza.method not in DYNAMIC

    if mtu and not any(each.line.is_hook or has_option(each.stanza) for each in found):
        if has_option(first := document.active(name)[0]):
            first.add(f"mtu {mtu}")
        else:
            # The scripts of bridge-utils, ifenslave and vlan create their interfaces after the `pre-up` hooks.
            phase = "post-up" if first.find("bridge-ports", "bond-slaves", "slaves", "vlan-raw-device") else "pre-up"
            first.append(f"{phase} ip link set dev $IFACE mtu {mtu}")


def _settings(document: Document) -> list[_Setting]:
    """In the order in which they take effect."""
    found = []
    for stanza in (each for each in document.blocks() if each.name and document.is_active(each)):
        for line in (*stanza.find("pre-up"), *stanza.find("mtu"), *stanza.find("up")):
            if line.key == "mtu" and line.first.isdecimal():
                found.append(_Setting(stanza.name, int(line.first), stanza, line))
            set_by_hook = filter(None, map(hooks.mtu, hooks.commands(stanza, line)))
            found += [_Setting(name, mtu, stanza, line) for name, mtu in set_by_hook]
    return sorted(found, key=lambda each: each.name != each.stanza.name)


def _refuse_unknown_hooks(document: Document, name: str) -> None:
    for stanza in document.blocks():
        for line in stanza.find("pre-up", "up"):
            commands = hooks.commands(stanza, line)
            unknown = (each for each in commands if hooks.kind(each) in ("link", "other") and not hooks.mtu(each))
            names_it = re.search(references.word(name), " ".join(commands))
            if names_it and any(re.search(r"\bmtu\b", each) and not each.startswith("tc ") for each in unknown):
                raise references.refusal(stanza.path, line.text, name)
