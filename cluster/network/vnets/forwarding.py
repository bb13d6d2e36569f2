"""The sysctl changes that let a host route for its VNets without becoming a router between its other networks.

If the administrator or another program has enabled forwarding, it is left alone. Otherwise Quire enables as little as
possible, and its nftables table drops whatever else would then be forwarded.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

Sysctl = tuple[int, str, str]  # the IP version, the interface (or all, or default) and the name
Read = Callable[[Sysctl], str]  # empty if there is no such setting


@dataclass(frozen=True, slots=True)
class Enabled:
    """The host's interfaces on which packets are forwarded only because Quire needs it."""

    ipv4: tuple[str, ...] = ()
    ipv6: tuple[str, ...] = ()
    # What Quire had enabled before forwarding was turned on for the whole host. A rollback returns to that state.
    former_ipv4: tuple[str, ...] = ()
    had_ipv6: bool = False


def needed(read: Read, before: Enabled, uplinks4: Collection[str], uplinks6: Collection[str]) -> Enabled:
    """The uplinks of an IP version are empty if no VNet has a gateway of that version."""
    own = {*before.ipv4, *before.former_ipv4}
    ipv4 = tuple(sorted(each for each in uplinks4 if each in own or read((4, each, "forwarding")) == "0"))
    owns_ipv6 = read((6, "all", "forwarding")) == "0" or _owns_ipv6(read, before)
    forwards_ipv4 = _forwards_ipv4(read)
    return Enabled(
        ipv4=() if forwards_ipv4 else ipv4,
        ipv6=tuple(sorted(uplinks6)) if owns_ipv6 else (),
        former_ipv4=tuple(sorted({*own, *ipv4})) if forwards_ipv4 and uplinks4 else (),
        had_ipv6=not owns_ipv6 and bool(uplinks6) and bool(before.ipv6 or before.had_ipv6),
    )


def ipv4_changes(read: Read, before: Enabled, after: Enabled, bridges: Collection[str]) -> Iterator[tuple[Sysctl, str]]:
    """IPv4 forwarding is a setting of the interface on which a packet arrives."""
    wanted = {} if _forwards_ipv4(read) else dict.fromkeys(before.ipv4, "0")
    for name, value in (wanted | dict.fromkeys((*after.ipv4, *bridges), "1")).items():
        if read((4, name, "forwarding")) not in ("", value):
            yield (4, name, "forwarding"), value


def ipv6_changes(
    read: Read, before: Enabled, after: Enabled, bridges: Collection[str], interfaces: Collection[str]
) -> Iterator[tuple[Sysctl, str]]:
    """IPv6 forwarding is global. An interface's own setting only makes it act as a router instead of as a host.

    Each write of a 1 deletes the default routes learned from router advertisements, except with accept_ra=2."""
    if not after.ipv6 and _owns_ipv6(read, before):
        yield (6, "all", "forwarding"), "0"
    routers = [each for each in bridges if read((6, each, "forwarding")) == "0"]
    enables_all = bool(after.ipv6) and read((6, "all", "forwarding")) == "0"
    if routers or enables_all:
        hosts = [each for each in interfaces if each not in bridges and read((6, each, "forwarding")) == "0"]
        listening = [each for each in hosts if read((6, each, "accept_ra")) == "1"]
        yield from (((6, each, "accept_ra"), "2") for each in listening)
        yield from (((6, each, "forwarding"), "1") for each in (["all"] if enables_all else routers))
        yield from (((6, each, "forwarding"), "0") for each in ("default", *hosts) if enables_all)
        yield from (((6, each, "accept_ra"), "1") for each in listening)


def _forwards_ipv4(read: Read) -> bool:
    return read((4, "all", "forwarding")) == "1"


def _owns_ipv6(read: Read, before: Enabled) -> bool:
    """Anyone else who enables forwarding for all interfaces also sets the default, which Quire resets."""
    return bool(before.ipv6 or before.had_ipv6) and read((6, "default", "forwarding")) == "0"
