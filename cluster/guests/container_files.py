"""Files in a container that its settings decide: its name, its name servers, its addresses. Pure.

What else stands in them is kept. The marks in /etc/hosts are Proxmox VE's, so that its containers can be brought here.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Mapping

from cluster.guests.config import Values
from cluster.guests.container import series, words
from cluster.guests.properties import Properties, is_true

HOSTS, RESOLVER, INTERFACES = "/etc/hosts", "/etc/resolv.conf", "/etc/network/interfaces"
# What shows who sets addresses there; the first that is found counts.
NETWORK_SIGNS = {
    "/etc/systemd/system/multi-user.target.wants/systemd-networkd.service": "networkd",
    "/usr/sbin/NetworkManager": "NetworkManager",
    "/etc/init.d/networking": "ifupdown",
    "/lib/systemd/systemd-networkd": "networkd",
}
# These units check only for a capability. An unprivileged container has all capabilities, but not over the kernel.
SYSTEMD_DROP_INS = {
    f"/etc/systemd/system/{unit}.d/quire.conf": "[Unit]\nConditionVirtualization=!private-users\n"
    for unit in ("sys-kernel-config.mount", "sys-kernel-debug.mount", "systemd-modules-load.service")
}
_BEGIN, _END = "# --- BEGIN PVE ---\n", "# --- END PVE ---\n"
_MARKED = re.compile(f"{_BEGIN}.*?{_END}", re.DOTALL)
_STANZA = re.compile(r"^(?=[ \t]*(?:iface|auto|allow-\S+|mapping|source\S*)\s)", re.MULTILINE)
_OURS = re.compile(r"\s*(iface|address|netmask|gateway|broadcast)\s|\tpost-up ip route replace default .* onlink$")


def files(
    values: Values, before: Mapping[str, str], network: str, host_resolver: str, *, has_busybox_ifup: bool = False
) -> dict[str, str]:
    """By path. `before` has HOSTS and INTERFACES as they are."""
    name, cards = values["hostname"], list(series(values, "net").values())
    found = {"/etc/hostname": f"{name.partition('.')[0]}\n", HOSTS: _hosts(values, cards, before.get(HOSTS, ""))}
    if resolver := _resolver(values, host_resolver):
        found[RESOLVER] = resolver
    cards = [each for each in cards if {"ip", "ip6"} & each.keys() and not is_true(each.get("host-managed"))]
    if network == "ifupdown" and cards:
        # BusyBox rejects the whole file for an unknown method. The kernel does SLAAC without one.
        unknown = ("auto", "dhcp") if has_busybox_ifup else ("auto",) if values.get("ostype") == "alpine" else ()
        cards = [each | {"ip6": "manual"} if each.get("ip6") in unknown else each for each in cards]
        found[INTERFACES] = _interfaces(cards, before.get(INTERFACES, ""))
    if network == "NetworkManager" and resolver:
        found["/etc/NetworkManager/conf.d/quire.conf"] = "[main]\ndns=none\n"  # or it empties resolv.conf
    for card in cards:
        if network == "networkd":
            found[f"/etc/systemd/network/05-{card['name']}.network"] = _text(_networkd(card))  # before netplan's
        elif network == "NetworkManager":
            found[f"/etc/NetworkManager/system-connections/{card['name']}.nmconnection"] = _text(_keyfile(card))
    return found


def with_root_password(shadow: str, hashed: str) -> str:
    changed, count = re.subn(r"(?m)^root:[^:\n]*", lambda _: f"root:{hashed}", shadow)
    return changed if count else f"root:{hashed}:::::::\n{shadow}"


def _text(lines: Iterator[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _hosts(values: Values, cards: list[Properties], before: str) -> str:
    name, domain = values["hostname"], next(iter(words(values.get("searchdomain", ""))), "")
    names = dict.fromkeys([f"{name}.{domain}" if domain and "." not in name else name, name.partition(".")[0]])
    fixed = (card[key].partition("/")[0] for key in ("ip", "ip6") for card in cards if "/" in card.get(key, ""))
    rest = _MARKED.sub("", before).rstrip("\n")
    local = "" if "localhost" in rest else "127.0.0.1 localhost\n::1 localhost\n"
    return f"{rest}\n{_BEGIN}{local}{next(fixed, '127.0.1.1')} {' '.join(names)}\n{_END}".lstrip("\n")


def _resolver(values: Values, of_host: str) -> str:
    """The host's where none are set, but for those on its own loopback."""
    servers = words(values.get("nameserver", "")) or re.findall(r"(?m)^nameserver\s+(?!127\.|::1\b)(\S+)", of_host)
    domains = words(values.get("searchdomain", "") or " ".join(re.findall(r"(?m)^search\s(.*)", of_host)))
    search = f"search {' '.join(domains)}\n" if domains and servers else ""
    return search + _text(f"nameserver {each}" for each in servers)


def _families(card: Properties) -> Iterator[tuple[int, str, str]]:
    """Version of IP, address or method, gateway."""
    for version, address, gateway in ((4, "ip", "gw"), (6, "ip6", "gw6")):
        if address in card:
            yield version, card[address], card.get(gateway, "")


def _interfaces(cards: list[Properties], before: str) -> str:
    stanzas = _STANZA.split(before or "auto lo\niface lo inet loopback\n")
    for card in cards:
        name = card["name"]
        if not any(each.split()[:1] == ["auto"] and name in each.partition("\n")[0].split() for each in stanzas):
            stanzas.append(f"auto {name}")
        dropped = ["iface", name, "inet" if "ip" not in card else "inet6" if "ip6" not in card else ""]
        stanzas = [each for each in stanzas if each.split()[:3] != dropped]
        for version, address, gateway in _families(card):
            head = ["iface", name, "inet" if version == 4 else "inet6"]
            at = next((at for at, each in enumerate(stanzas) if each.split()[:3] == head), len(stanzas))
            lines = [" ".join([*head, "static" if "/" in address else address]), *_static(name, address, gateway)]
            old = _MARKED.sub("", "".join(stanzas[at : at + 1]))
            lines += [line for line in old.splitlines() if not _OURS.match(line)]
            stanzas[at : at + 1] = [_text(iter(lines))]
    return "".join(each if each.endswith("\n") else f"{each}\n" for each in stanzas if each)


def _static(name: str, address: str, gateway: str) -> Iterator[str]:
    if "/" not in address:
        return
    own = ipaddress.ip_interface(address)  # busybox takes no prefix after the address
    yield f"\taddress {own.ip}\n\tnetmask {own.netmask if own.version == 4 else own.network.prefixlen}"
    if gateway and (ipaddress.ip_address(gateway) in own.network or gateway.lower().startswith("fe80:")):
        yield f"\tgateway {gateway}"
    elif gateway:
        yield f"\tpost-up ip route replace default via {gateway} dev {name} onlink"


def _networkd(card: Properties) -> Iterator[str]:
    asks = [f"ipv{version}" for version, address, _ in _families(card) if address == "dhcp"]
    yield f"[Match]\nName={card['name']}\n[Network]\nDHCP={'yes' if len(asks) == 2 else next(iter(asks), 'no')}"
    yield f"IPv6AcceptRA={'yes' if card.get('ip6') in ('auto', 'dhcp') else 'no'}"
    for _, address, gateway in _families(card):
        if "/" in address:
            yield f"[Address]\nAddress={address}"
        if gateway:
            yield f"[Route]\nGateway={gateway}\nGatewayOnLink=yes"


def _keyfile(card: Properties) -> Iterator[str]:
    yield f"[connection]\nid={card['name']}\ntype=ethernet\ninterface-name={card['name']}\nautoconnect-priority=1"
    for version, address, gateway in _families({"ip": "manual", "ip6": "manual"} | card):
        yield f"[ipv{version}]\nmethod={'manual' if '/' in address else 'disabled' if address == 'manual' else 'auto'}"
        if "/" in address:
            yield f"address1={address},{gateway}".rstrip(",")
