"""Reads the interfaces that ifupdown's files configure. Pure."""

from __future__ import annotations

import fnmatch
import re
from pathlib import Path
from urllib.parse import unquote

from msgspec.structs import replace

from cluster.message import Message
from cluster.netconfig.ifupdown import addresses, links, mtus
from cluster.netconfig.ifupdown.syntax import AUTOSTART, COMMENT, Block, Document
from cluster.netconfig.kernel import FAMILIES
from cluster.network.host.model import Addressing, Interface, Layout

_UNSUPPORTED = re.compile(r"(wpa|wireless|ovs|vxlan)-.*|vrf")


def read(document: Document, kernel: Layout) -> dict[str, Interface]:
    configured, mtu = {}, mtus.read(document)
    for name in (each for each in document.stanzas() if each != "lo"):
        stanzas, link = document.active(name), links.read(document, name)
        macs = [
            word for each in stanzas for line in each.find("hwaddress") for word in line.names if word.count(":") == 5
        ]
        if macs and link.type != "unknown":
            link = replace(link, mac=macs[-1].lower())
        if link.type == "unknown" and name in kernel:  # a NIC, or created by a hook
            link = kernel[name]
        elif link.type == "unknown":
            link = replace(link, type="eth")
        elif name in kernel and {*link.ports} & {"all", "regex", "glob"}:
            link = replace(link, ports=kernel[name].ports)
        try:
            ipv4, ipv6 = (addresses.read(stanzas, family, native=document.native) for family in FAMILIES)
        except ValueError:  # `problem` reports it
            ipv4 = ipv6 = Addressing()
        configured[name] = replace(
            link,
            ipv4=ipv4,
            ipv6=ipv6,
            mtu=mtu.get(name, 0),
            autostart=document.starts(name),
            comments=comments(stanzas),
            read_only=problem(document, name) or link.read_only,
        )
    return configured


def comments(stanzas: list[Block]) -> str:
    lines = (line.text.strip().removeprefix(COMMENT).removeprefix(" ") for each in stanzas for line in each.find("#"))
    return unquote("\n".join(lines).encode(errors="replace"))


def problem(document: Document, name: str) -> str:
    """Why the interface cannot be changed."""
    stanzas = document.named(name)
    for path in (each.path for each in stanzas if each.path.is_relative_to("/run")):
        return generated_at_boot(name, path)
    path, lines = stanzas[0].path, [line for each in stanzas for line in each.options]
    try:
        addresses.settings(stanzas, "inet", native=document.native)
    except ValueError as error:
        return Message("{name} has an invalid address in {path}: {error}", name=name, path=path, error=error)
    features = [each.family for each in stanzas if each.family not in FAMILIES]
    features += [each.method for each in stanzas if each.method not in addresses.METHODS]
    features += ["inherits" for each in stanzas if "inherits" in each.head.words[2:]]
    features += ["inherits" for each in document.blocks() if each.name and each.head.words[-2:] == ("inherits", name)]
    features += ["mapping" for each in document.listed("mapping") if fnmatch.fnmatch(name, each)]
    features += [each for each in document.listed(*AUTOSTART) if "=" in each and name in each.split("=")]
    features += [line.words[0] for line in lines if _UNSUPPORTED.fullmatch(line.key)]
    patterns = {"all", "regex", "glob"}
    features += [line.value for line in lines if line.key == "bridge-ports" and patterns & {*line.words}]
    if features:
        return Message(
            "{name} uses `{feature}` in {path}, which Quire cannot change. Edit that file instead.",
            name=name,
            feature=features[0],
            path=path,
        )
    return ""


def generated_at_boot(name: str, path: Path) -> str:
    return Message(
        "{name} is configured in {path}, which is generated at boot. Move its stanza to /etc/network/interfaces.",
        name=name,
        path=path,
    )
