"""Applies the address parameters of an API call to an interface."""

from __future__ import annotations

from collections.abc import Mapping
from typing import cast

from msgspec.structs import replace

from cluster.message import Message
from cluster.network.host import values
from cluster.network.host.model import Addressing, Interface, Method, Route
from cluster.network.host.topology import DYNAMIC, FAMILIES, direct_routes, secondary_addresses
from cluster.network.host.values import refused

Settings = Mapping[str, str]  # by the names of the API; an empty value deletes the setting
EXTRA, ROUTED = "extra-cidrs", "routed-cidrs"
KEYS = frozenset(
    {
        EXTRA,
        ROUTED,
        *(key + suffix for key in ("cidr", "address", "netmask", "gateway", "method") for suffix in FAMILIES.values()),
    }
)
_METHODS = {4: ("static", "dhcp", "manual"), 6: ("static", "dhcp", "auto", "manual")}


def with_addresses(interface: Interface, settings: Settings) -> Interface:
    ipv4, ipv6 = _edited(interface.ipv4, settings, 4), _edited(interface.ipv6, settings, 6)
    return replace(interface, ipv4=_with_routes(ipv4, settings, 4), ipv6=_with_routes(ipv6, settings, 6))


def _with_routes(old: Addressing, settings: Settings, version: int) -> Addressing:
    """Routes through a gateway are kept."""
    if ROUTED not in settings:
        return old
    items = (each for each in values.cidr_words(settings[ROUTED]) if (":" in each) == (version == 6))
    wanted, present = dict.fromkeys(values.destination(ROUTED, each) for each in items), direct_routes(old)
    added = [Route(destination=each) for each in wanted if each not in present]
    if added and old.method == "manual":
        raise refused(
            ROUTED,
            Message(
                "The route to {destination} needs an IPv{version} address on this interface.",
                destination=added[0].destination,
                version=version,
            ),
        )
    return replace(old, routes=(*(each for each in old.routes if each.gateway or each.destination in wanted), *added))


def _edited(old: Addressing, settings: Settings, version: int) -> Addressing:
    suffix = "6" if version == 6 else ""
    primary, method = _primary(old, settings, suffix, version), _method(settings, suffix, version)
    extra = _extra(settings, version)
    if primary and method not in (None, "static"):
        raise refused(f"cidr{suffix}", Message("An address can only be set with the method static."))
    if method is None:
        method = old.method if primary is None else "static" if primary else "manual"
        if method == "manual" and extra:
            method = "static"
    if extra is None:
        extra = () if method == "manual" else secondary_addresses(old)
    elif extra and method == "manual":
        raise refused(EXTRA, Message("An address can only be set with the method static."))
    if primary is None and method == old.method == "static":
        primary = next(iter(old.addresses), "")
    addresses = tuple(dict.fromkeys(filter(None, (primary, *extra))))
    if method == "static" and not addresses:
        raise refused(f"cidr{suffix}", Message("The method static needs an address."))
    gateway = _gateway(old, settings, suffix, version, method)
    if method == old.method:
        return replace(old, addresses=addresses, gateway=gateway)
    if method == "manual":
        return Addressing()
    return replace(old, method=method, addresses=addresses, gateway=gateway, leased=())


def _primary(old: Addressing, settings: Settings, suffix: str, version: int) -> str | None:
    """None if the call does not mention it, and empty if it is deleted."""
    cidr, address, netmask = (settings.get(key + suffix) for key in ("cidr", "address", "netmask"))
    if cidr and (address or netmask):
        raise refused(f"cidr{suffix}", Message("Set either the CIDR, or the address and the netmask."))
    if cidr:
        return values.cidr(f"cidr{suffix}", cidr, version)
    if not address and not netmask:
        return None if (cidr, address, netmask) == (None, None, None) else ""
    old_address, _, old_prefix = (old.addresses[0] if old.addresses and old.method not in DYNAMIC else "").partition(
        "/"
    )
    address, netmask = address or old_address, (netmask or old_prefix).removeprefix("/")
    if "/" in address and not settings.get(f"netmask{suffix}"):
        return values.cidr(f"address{suffix}", address, version)
    address = values.address(f"address{suffix}", address, version)
    return values.cidr(f"netmask{suffix}", f"{address}/{netmask}", version)


def _method(settings: Settings, suffix: str, version: int) -> Method | None:
    if (text := settings.get(f"method{suffix}")) is None:
        return None
    return cast(Method, values.choice(f"method{suffix}", text or "manual", _METHODS[version]))


def _extra(settings: Settings, version: int) -> tuple[str, ...] | None:
    if EXTRA not in settings:
        return None
    items = values.cidr_words(settings[EXTRA])
    return tuple(values.cidr(EXTRA, each, version) for each in items if (":" in each) == (version == 6))


def _gateway(old: Addressing, settings: Settings, suffix: str, version: int, method: Method) -> str:
    field = f"gateway{suffix}"
    if field not in settings:
        return old.gateway if method == old.method else ""
    if settings[field] and method != "static":
        raise refused(field, Message("A gateway can only be set together with a static address."))
    return settings[field] and values.address(field, settings[field], version)
