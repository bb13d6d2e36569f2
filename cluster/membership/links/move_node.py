"""A member that came back at another address, or is about to: it is listed anew while it is away.

Corosync changes no address of a link that works, and taking the only link out ends the cluster. A node that is away can
be taken out of the list and put back, in two changes. Between them it has a tombstone, so that an interrupted move is
taken back as a removal is; after them it is let in with the new list as a machine is whose removal was taken back
(`cluster/node/membership/readmission.py`). Links of nodes that are here are `link_plan.py`'s.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

import msgspec

from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum
from cluster.membership import waiting
from cluster.membership.configuration import read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import CONFIGURATION, Additions
from cluster.membership.links.plan import LinkWish
from cluster.membership.removal import tombstone
from cluster.membership.removal.remove_node import Tell, certificate_shown
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.clock import Clock
from cluster.model import Node
from cluster.replica.operations import digest_of


@dataclass(frozen=True, slots=True)
class Move:
    """`node` as it shall be listed."""

    node: Node

    @property
    def steps(self) -> tuple[str, ...]:
        addresses = ", ".join(link.address for link in self.node.links)
        return (f"Take {self.node.name} out of the list while it is away", f"Put it back at {addresses}")


def plan_move(document: conf.Document, wishes: Iterable[LinkWish], online: Collection[str]) -> Move | None:
    """None where another change is wished than that of one absent node's addresses. Raises Conflict, InvalidInput."""
    wishes = tuple(wishes)
    priorities = {link.number: link.priority for node in document.nodes() for link in node.links}
    if any(wish.remove or wish.priority not in (None, priorities.get(wish.number)) for wish in wishes):
        return None
    wanted = {(name, wish.number): address for wish in wishes for name, address in wish.addresses.items()}
    moved = [
        replace(node, links=tuple(replace(link, address=wanted.get((node.name, link.number), link.address))
                                  for link in node.links))
        for node in document.nodes()
    ]  # fmt: skip
    changed = [node for node in moved if node not in document.nodes()]
    known = {(node.name, link.number) for node in moved for link in node.links}
    if len(changed) != 1 or changed[0].name in online or wanted.keys() - known:
        return None
    conf.add_node(document, changed[0], replace=True)  # refuses an address that another has
    return Move(changed[0])


async def move_node(host: Host, additions: Additions, clock: Clock, move: Move, user: str, tell: Tell) -> None:
    """Raises NotInCluster, NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown, Unavailable."""
    node = move.node
    async with additions.in_turn():
        stored = await read_configuration(host)
        document = conf.parse(stored.data)
        former = next((one for one in document.nodes() if one.name == node.name), node)
        if node.name in await host.online_nodes():
            raise Conflict(f"{node.name} is back. Look at its links, then change them again.")
        state = await waiting.settled(host, clock)
        if not state.writable:
            raise NoQuorum(f"{node.name} cannot be moved now: {state.reason} Give it its former address again.")
        without = conf.remove_node(document, node.name)
        changed = conf.render(conf.add_node(without, node)).encode()
        await host.check_configuration(changed)

        shown = await certificate_shown(host, node.name)
        stone, _ = tombstone.made(former, user, clock.unix_s(), shown, {}, left=False)
        between = conf.render(without).encode()
        await _commit(host, stone, stored.digest, between)
        tell(f"{move.steps[0]}: OK")
        await _commit(host, msgspec.structs.replace(stone, reinstated=True), digest_of(between), changed)
        tell(f"{move.steps[1]}: OK")
        tell(f"{node.name} comes back by itself once it has the address and reaches a member.")
        await host.cluster_log(f"node {node.name} has other addresses, by {user}")


async def _commit(host: Host, stone: tombstone.Stone, digest: str, configuration: bytes) -> None:
    tree_change = TreeChange(written={tombstone.stone_path(stone.name): tombstone.write(stone)})
    await host.store_clean(tree_change.beside(CONFIGURATION, digest, configuration))
    await host.activate_configuration()
