"""The [ipv4] and [ipv6] sections of a keyfile. Pure.

Writing changes only what differs, so that a route keeps its options.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from cluster.netconfig.declarative import topology
from cluster.netconfig.declarative.ini import Document, number
from cluster.network.host.model import Addressing, Method, Route

_ADDRESS, _ROUTE = re.compile("address(?:es)?([0-9]*)"), re.compile("routes?([0-9]*)")
_NEED_ADDRESS = ("dns", "dns-search", "may-fail")  # a profile that has them for a disabled family is invalid


@dataclass(frozen=True)
class _Route:
    key: str
    route: Route
    options: str

    @property
    def is_main(self) -> bool:
        return not re.search(r"\b(table|type|from)=", self.options)

    @property
    def is_default(self) -> bool:
        return self.is_main and self.route.destination in ("0.0.0.0/0", "::/0")


def read(profile: Document, version: int) -> Addressing:
    section, entries, routes = f"ipv{version}", _addresses(profile, version), _routes(profile, version)
    addresses = tuple(address for _, address, _ in entries)
    gateways = (
        topology.host(profile.get(section, "gateway"), version),
        *(gateway for _, _, gateway in entries),
        *(each.route.gateway for each in routes if each.is_default),
    )
    configured = profile.get(section, "method") or "auto"
    method: Method = "static" if addresses else "manual"
    if configured == ("auto" if version == 4 else "dhcp"):
        method = "dhcp"
    elif version == 6 and configured in ("auto", "ignore") and not addresses:  # `ignore` leaves it to the kernel
        method = "auto"
    return Addressing(
        method=method,
        addresses=addresses,
        gateway=next(filter(None, gateways), ""),
        routes=tuple(each.route for each in routes if each.is_main and not each.is_default),
        dns_servers=tuple(_items(profile.get(section, "dns"))),
    )


def write(profile: Document, version: int, new: Addressing) -> None:
    section, old = f"ipv{version}", read(profile, version)
    if old.method != new.method or not profile.get(section, "method"):
        methods = {"manual": "disabled", "static": "manual", "auto": "auto", "dhcp": "auto" if version == 4 else "dhcp"}
        profile.set(section, "method", methods[new.method])
    if (old.addresses, old.gateway) != (new.addresses, new.gateway):
        _write_addresses(profile, version, old, new)
    for each in _routes(profile, version):
        if each.is_main and not each.is_default and each.route not in new.routes:
            _remove_route(profile, section, each.key)
    for route in (each for each in new.routes if each not in old.routes):
        _add_route(profile, version, route)
    if old.dns_servers != new.dns_servers:
        profile.set(section, "dns", "".join(f"{each};" for each in new.dns_servers))
    if new.method == "manual" and old.method != "manual":
        for key in _NEED_ADDRESS:
            profile.set(section, key)


def domains(profile: Document) -> tuple[str, ...]:
    return tuple(dict.fromkeys(_items(f"{profile.get('ipv4', 'dns-search')};{profile.get('ipv6', 'dns-search')}")))


def write_domains(profile: Document, names: tuple[str, ...]) -> None:
    if domains(profile) != names:
        enabled = [f"ipv{version}" for version in (4, 6) if read(profile, version).method != "manual"]
        for section in ("ipv4", "ipv6"):
            profile.set(section, "dns-search", "".join(f"{each};" for each in names if [section] == enabled[:1]))


def _write_addresses(profile: Document, version: int, old: Addressing, new: Addressing) -> None:
    section = f"ipv{version}"
    wanted = {f"address{count}": address for count, address in enumerate(new.addresses, 1)}
    for key, address in ({key: "" for key, _, _ in _addresses(profile, version)} | wanted).items():
        profile.set(section, key, address)
    defaults = [each for each in _routes(profile, version) if each.is_default and each.route.gateway == old.gateway]
    for each in defaults:
        if new.gateway:
            profile.set(
                section,
                each.key,
                _route_text(
                    Route(destination=each.route.destination, gateway=new.gateway, metric=each.route.metric), version
                ),
            )
        else:
            _remove_route(profile, section, each.key)
    if new.gateway and not new.addresses and not defaults:  # `gateway` is invalid without a static address
        _add_route(profile, version, Route(destination="0.0.0.0/0" if version == 4 else "::/0", gateway=new.gateway))
    profile.set(section, "gateway", new.gateway if new.addresses and not defaults else "")
    if new.gateway and new.gateway != old.gateway:
        profile.set(section, "never-default")


def _add_route(profile: Document, version: int, route: Route) -> None:
    used = (_ROUTE.fullmatch(key) for key, _ in profile.entries(f"ipv{version}"))
    count = 1 + max((number(each[1]) for each in used if each), default=0)
    profile.set(f"ipv{version}", f"route{count}", _route_text(route, version))


def _route_text(route: Route, version: int) -> str:
    if route.metric:
        return f"{route.destination},{route.gateway or ('0.0.0.0' if version == 4 else '::')},{route.metric}"
    return f"{route.destination},{route.gateway}".rstrip(",")


def _remove_route(profile: Document, section: str, key: str) -> None:
    profile.set(section, key)
    profile.set(section, f"{key}_options")


def _items(value: str) -> list[str]:
    return [each.strip() for each in re.split("[;,]", value) if each.strip()]


def _numbered(profile: Document, version: int, pattern: re.Pattern[str]) -> list[tuple[str, list[str]]]:
    """Each key with its fields: address, prefix length, gateway and metric. Any separator is valid anywhere."""
    found = {key: (pattern.fullmatch(key), value) for key, value in profile.entries(f"ipv{version}")}
    ordered = sorted((number(match[1]), key, value) for key, (match, value) in found.items() if match)
    return [(key, [*map(str.strip, re.split("[/;,]", value)), "", "", ""]) for _, key, value in ordered]


def _gateway(text: str, version: int) -> str:
    return "" if text in ("0.0.0.0", "::") else topology.host(text, version)


def _addresses(profile: Document, version: int) -> list[tuple[str, str, str]]:
    """Key, address and gateway."""
    found = (
        (key, topology.address(f"{fields[0]}/{fields[1] or (24 if version == 4 else 64)}", version), fields[2])
        for key, fields in _numbered(profile, version, _ADDRESS)
    )
    return [(key, address, _gateway(gateway, version)) for key, address, gateway in found if address]


def _routes(profile: Document, version: int) -> list[_Route]:
    found = []
    for key, fields in _numbered(profile, version, _ROUTE):
        if destination := topology.address(f"{fields[0]}/{fields[1] or (24 if version == 4 else 128)}", version):
            route = Route(destination=destination, gateway=_gateway(fields[2], version), metric=number(fields[3]))
            found.append(_Route(key, route, profile.get(f"ipv{version}", f"{key}_options")))
    return found
