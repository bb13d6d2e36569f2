"""Shows a change as a unified diff, in the notation of interfaces(5) whichever network manager the host uses."""

from __future__ import annotations

import difflib
import hashlib
from collections.abc import Iterator

from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.values import ranges_text


def changes_text(change: Change) -> str:
    """Empty if nothing changes. Each changed interface is one hunk with all its settings."""
    lines: list[str] = []
    old_at = new_at = 1
    for name in change.names:
        old, new = _stanza(change.before, name), _stanza(change.after, name)
        lines.append(f"@@ -{old_at - (not old)},{len(old)} +{new_at - (not new)},{len(new)} @@")
        for tag, old_from, old_to, new_from, new_to in difflib.SequenceMatcher(None, old, new).get_opcodes():
            lines += (f"{' ' if tag == 'equal' else '-'}{line}" for line in old[old_from:old_to])
            lines += (f"+{line}" for line in new[new_from:new_to] if tag != "equal")
        old_at, new_at = old_at + len(old), new_at + len(new)
    return "\n".join(("--- current", "+++ pending", *lines, "")) if lines else ""


def digest(change: Change) -> str:
    return hashlib.sha256(changes_text(change).encode()).hexdigest()[:40]


def option_lines(settings: Addressing) -> Iterator[str]:
    """The settings for which Proxmox VE has no API parameter."""
    for route in settings.routes:
        via, metric = f" via {route.gateway}" * bool(route.gateway), f" metric {route.metric}" * bool(route.metric)
        yield f"up ip route add {route.destination}{via}{metric}"
    if settings.dns_servers:
        yield f"dns-nameservers {' '.join(settings.dns_servers)}"


def _stanza(layout: Layout, name: str) -> list[str]:
    if (interface := layout.get(name)) is None:
        return []
    lines = [f"auto {name}"] if interface.autostart else []
    lines += _family(name, "inet", interface.ipv4)
    lines += (f"\t{key} {value}" for key, value in _link_settings(interface).items() if value)
    if interface.ipv6.method != "manual":
        lines += _family(name, "inet6", interface.ipv6)
    return [*lines, *(f"#{line}" for line in interface.comments.splitlines())]


def _family(name: str, family: str, settings: Addressing) -> Iterator[str]:
    yield f"iface {name} {family} {settings.method}"
    yield from (f"\taddress {each}" for each in settings.addresses)
    if settings.gateway:
        yield f"\tgateway {settings.gateway}"
    yield from (f"\t{line}" for line in option_lines(settings))


def _link_settings(interface: Interface) -> dict[str, str | int]:
    ports = " ".join(sorted(interface.ports))
    return {
        "bridge-ports": (ports or "none") if interface.type == "bridge" else "",
        "bridge-vlan-aware": "yes" if interface.vlan_aware else "",
        "bridge-vids": ranges_text(interface.vlan_ids),
        "bond-slaves": ports if interface.type == "bond" else "",
        "bond-mode": interface.bond_mode,
        "bond-primary": interface.bond_primary,
        "bond-xmit-hash-policy": interface.bond_hash_policy,
        "vlan-id": interface.vlan_id,
        "vlan-raw-device": interface.vlan_parent,
        "hwaddress": interface.mac if interface.ports else "",
        "forwarding": "on" if interface.forwarding else "",
        "proxy-arp": "on" if interface.proxy_arp else "",
        "mtu": interface.mtu,
        "dns-search": " ".join(interface.dns_domains),
    }
