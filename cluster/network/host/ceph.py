"""What a new prefix length or MTU means for the addresses that a host keeps in Ceph's networks."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from ipaddress import IPv4Network, IPv6Network, ip_interface

from cluster.message import Message
from cluster.network.host.model import Change, Layout
from cluster.network.host.topology import held, holders, mtu_of
from cluster.network.host.validation import Problem


def narrowed_subnets(change: Change, addresses: Collection[str], networks: Collection[str]) -> Iterator[Problem]:
    """A default gateway is no substitute: it need not route Ceph's network, and may be on another interface."""
    subnets = [ip_interface(each).network for each in networks]
    for address, old, new in _kept(change, addresses):
        was = next(each for each in held(change.before[old]) if str(each.ip) == address)
        for subnet in (each for each in subnets if was.ip in each):
            if not _reaches(change.after, max(subnet, was.network, key=lambda each: each.prefixlen)):
                reason = Message(
                    "With its new prefix length, {name} cannot reach all of the Ceph network {network}. Keep the "
                    "prefix length, or add a route to that network.",
                    name=new,
                    network=str(subnet),
                )
                yield Problem("cidr6" if ":" in address else "cidr", reason, transient=True)


def mtu_warnings(change: Change, addresses: Collection[str]) -> Iterator[str]:
    """Never a refusal, because the nodes' MTUs differ until the last one has changed."""
    for old, new in sorted({(old, new) for _, old, new in _kept(change, addresses)}):
        if (before := mtu_of(change.before, old)) != (after := mtu_of(change.after, new)):
            yield Message(
                "The MTU of {name} changes from {old} to {new}, and Ceph uses this interface. Guest I/O can stall "
                "until the switches and all nodes in this network support the same MTU.",
                name=new,
                old=before,
                new=after,
            )


def _kept(change: Change, addresses: Collection[str]) -> list[tuple[str, str, str]]:
    """Each address that remains, with its interface before and after the change."""
    before, after = holders(change.before), holders(change.after)
    return [(each, before[each], after[each]) for each in addresses if each in after]


def _reaches(layout: Layout, network: IPv4Network | IPv6Network) -> bool:
    """Whether the host's subnets and static routes together cover the network."""
    routes = (route for each in layout.values() for route in (*each.ipv4.routes, *each.ipv6.routes))
    known = [ip_interface(each.destination).network for each in routes]
    known += [address.network for each in layout.values() for address in held(each)]
    uncovered = int(network[0])
    for first, last in sorted((int(each[0]), int(each[-1])) for each in known if each.version == network.version):
        if first <= uncovered <= last:
            uncovered = last + 1
    return uncovered > int(network[-1])
