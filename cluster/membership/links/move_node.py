"""Changes the link addresses of one offline node, by removing its entry and adding it again.

Between the two commits the node has a tombstone, so an interrupted move can be undone like a removal. Afterwards the
node is readmitted with the new configuration (`cluster/node/membership/readmission.py`)."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

import msgspec

from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum
from cluster.membership import waiting
from cluster.membership.configuration import read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.links.plan import LinkSpec
from cluster.membership.removal import tombstone
from cluster.membership.removal.remove_node import Log, certificate_fingerprint
from cluster.membership.removal.retired import with_earlier
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.clock import Clock
from cluster.model import Node
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import digest_of


@dataclass(frozen=True, slots=True)
class Move:
    """`node` has the new addresses."""

    node: Node

    @property
    def steps(self) -> tuple[str, ...]:
        addresses = ", ".join(link.address for link in self.node.links)
        return (f"Remove the entry of the offline node {self.node.name}", f"Add it again at {addresses}")


def plan_move(document: conf.Document, specs: Iterable[LinkSpec], online: Collection[str]) -> Move | None:
    """None unless the change affects only the addresses of one offline node. Raises Conflict, InvalidInput."""
    specs = tuple(specs)
    priorities = {link.number: link.priority for node in document.nodes() for link in node.links}
    if any(spec.remove or spec.priority not in (None, priorities.get(spec.number)) for spec in specs):
        return None
    wanted = {(name, spec.number): address for spec in specs for name, address in spec.addresses.items()}
    moved = []
    for node in document.nodes():
        links = (replace(link, address=wanted.get((node.name, link.number), link.address)) for link in node.links)
        moved.append(replace(node, links=tuple(links)))
    changed = [node for node in moved if node not in document.nodes()]
    known = {(node.name, link.number) for node in moved for link in node.links}
    if len(changed) != 1 or changed[0].name in online or wanted.keys() - known:
        return None
    conf.add_node(document, changed[0], replace=True)  # rejects an address that is in use
    return Move(changed[0])


async def move_node(host: Host, additions: Additions, clock: Clock, move: Move, user: str, log: Log) -> None:
    """Raises NotInCluster, NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown, Unavailable."""
    node = move.node
    async with additions.in_turn():
        stored = await read_configuration(host)
        document = conf.parse(stored.data)
        former = next((one for one in document.nodes() if one.name == node.name), node)
        if node.name in await host.online_nodes():
            raise Conflict(f"{node.name} is online again. Check its links, then repeat the change.")
        state = await waiting.settled(host, clock)
        if not state.writable:
            raise NoQuorum(f"{node.name} cannot be moved now: {state.reason} Restore its previous address.")
        without = conf.remove_node(document, node.name)
        changed = conf.render(conf.add_node(without, node)).encode()
        await host.check_configuration(changed)

        fingerprint = await certificate_fingerprint(host, node.name)
        stone, _ = tombstone.made(former, user, clock.unix_s(), fingerprint, {}, left=False)
        stone = await with_earlier(host, stone)
        between = conf.render(without).encode()
        await host.commit_removal(between, stored.digest, former.node_id, _recording(stone))
        await host.activate_configuration()
        log(f"{move.steps[0]}: OK")
        reinstatement = _recording(msgspec.structs.replace(stone, reinstated=True))
        await host.store_clean(reinstatement.beside(CONFIGURATION, digest_of(between), changed))
        await host.activate_configuration()
        log(f"{move.steps[1]}: OK")
        log(f"{node.name} rejoins automatically once it has the address and reaches a member.")
        await host.cluster_log(f"addresses of node {node.name} changed by {user}")


def _recording(stone: tombstone.Tombstone) -> TreeChange:
    return TreeChange(written={tombstone.stone_path(stone.name): tombstone.write(stone)})
