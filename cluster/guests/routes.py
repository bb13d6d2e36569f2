"""Chooses the two addresses between which a migration or a replication run sends its data. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.formats.networks import is_in_network
from cluster.formats.transport import Transport
from cluster.message import Message, joined, listed


@dataclass(frozen=True, slots=True)
class Hindrance:
    cause: str
    way_out: str = ""

    def __str__(self) -> str:
        return joined([self.cause, self.way_out])


@dataclass(frozen=True, slots=True)
class Addresses:
    """A node's IP addresses. `main` serves its API, and `usable` are all that are on an active interface."""

    main: str
    usable: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Route:
    """Two IP addresses, without brackets. They are the nodes' main addresses if `network` is empty."""

    source: str
    target: str
    network: str = ""


@dataclass(frozen=True, slots=True)
class Routing:
    """Without a route and without hindrances, the target runs release 0.2.0 and only uses the main addresses."""

    route: Route | None = None
    hindrances: tuple[Hindrance, ...] = ()
    warnings: tuple[Hindrance, ...] = ()


def routing(
    transport: Transport, source: tuple[str, Addresses | None], target: tuple[str, Addresses | None]
) -> Routing:
    """`source` and `target` are node names with their addresses, which release 0.2.0 does not report."""
    network, here, there = transport.network, source[1], target[1]
    if transport.problem:
        return Routing(hindrances=(Hindrance(transport.problem, Message("Correct it under Datacenter → Options.")),))
    if here is None or there is None:
        if not network:
            return Routing()
        cause = Message("{name} runs a release that cannot use the network {network}.", name=target[0], network=network)
        if transport.is_explicit:
            return Routing(hindrances=(Hindrance(cause, Message("Update that node first.")),))
        effect = Message("Until it is updated, the data is sent between the nodes' main addresses.")
        return Routing(warnings=(Hindrance(cause, effect),))
    if not network:
        return Routing(Route(here.main, there.main))
    ours, theirs = (sorted({one for one in each.usable if is_in_network(one, network)}) for each in (here, there))
    hindrances = tuple(
        _not_one(name, found, network) for name, found in ((source[0], ours), (target[0], theirs)) if len(found) != 1
    )
    return Routing(hindrances=hindrances) if hindrances else Routing(Route(ours[0], theirs[0], network))


def _not_one(name: str, found: list[str], network: str) -> Hindrance:
    if not found:
        return Hindrance(
            Message("{name} has no active address in the network {network}.", name=name, network=network),
            Message("Add one under Datacenter → Networks, or change the network under Datacenter → Options."),
        )
    cause = Message(
        "{name} has several addresses in the network {network}: {addresses}.",
        name=name,
        network=network,
        addresses=listed(found, 4),
    )
    return Hindrance(cause, Message("Keep only one, or set a smaller network under Datacenter → Options."))
