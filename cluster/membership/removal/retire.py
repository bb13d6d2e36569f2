"""Retires a dead node's installation, so that a reinstalled host can join under its name.

Unlike a removal, this keeps the node's directory and all references to it. The successor gets another node ID, so the
old installation cannot vote in its place.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from cluster.corosync import conf, names
from cluster.errors import Conflict, NoQuorum, NotFound
from cluster.health.releases import REPLACES_NODES
from cluster.membership import waiting
from cluster.membership.configuration import finish_earlier, read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.removal import tombstone
from cluster.membership.removal.lost_node import declare_gone
from cluster.membership.removal.remove_node import certificate_fingerprint
from cluster.membership.removal.retired import predecessor, with_earlier
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.model import Node

KEY_S = 15.0


async def retire_node(
    host: Host,
    additions: Additions,
    clock: Clock,
    name: str,
    user: str,
    *,
    links: Mapping[int, str],
    address: str,
    dry_run: bool,
    may_declare_lost: bool,
) -> None:
    """`links` and `address` are the successor's. Idempotent. Raises InvalidInput, NotFound, Conflict, NoQuorum."""
    new_links = names.links(links, allow_loopback=host.engine_name != "corosync")
    async with additions.in_turn():
        stored = await read_configuration(host)
        document = conf.parse(stored.data)
        node = document.node(names.node_name(name))
        if (node is None or name in additions.pending) and await predecessor(host, name):
            return None if dry_run else await finish_earlier(host)
        if node is None:
            raise NotFound(
                Message("The cluster has no node named {name} to replace. Check this host's name.", name=name)
            )
        successor = {address, *(link.address for link in new_links)}
        await check_dead(host, node, successor)
        if older := ", ".join(await host.members_before(REPLACES_NODES)):
            raise Conflict(Message("Upgrade Quire on {names} first.", names=older))
        remaining = await witness_rule.fit(host, conf.remove_node(document, name))
        conf.plan_node(remaining, name, new_links)
        changed = conf.render(remaining).encode()
        await host.check_configuration(changed)
        state = await waiting.settled(host, clock)
        if not state.writable and not (may_declare_lost and await host.may_go_on_without(node.node_id)):
            raise NoQuorum(Message("{name} cannot be replaced now: {reason}", name=name, reason=state.reason))
        if dry_run:
            return None
        if not state.writable:
            await declare_gone(host, document, node, user, successor)
        stone, _ = tombstone.made(node, user, clock.unix_s(), await certificate_fingerprint(host, name), {}, left=False)
        stone = await with_earlier(host, replace(stone, replaced=True))
        change = tombstone.tree_change(stone, {}, {}, await host.store_paths(), archive=False)
        await host.commit_removal(changed, stored.digest, node.node_id, change)
        await host.activate_configuration()
        additions.forget(name)
        await host.cluster_log(f"node {name} retired for replacement, by {user}")
        return await waiting.until_key_rotated(host, remaining.nodes(), clock, KEY_S)


async def check_dead(host: Host, node: Node, successor: Collection[str]) -> None:
    if node.name in await host.online_nodes() or node.node_id in (await host.engine_status()).nodes:
        raise Conflict(Message("{name} is online. Only a node that is powered off can be replaced.", name=node.name))
    if addresses := [each for each in (await host.answering_nodes()).get(node.name, ()) if each not in successor]:
        raise Conflict(
            Message(
                "{name} still responds at {addresses}. Power off the old installation first.",
                name=node.name,
                addresses=", ".join(addresses),
            )
        )
    if addresses := list(await host.addresses_with_certificate(node)):  # the successor's addresses are only a claim
        raise Conflict(
            Message(
                "{name} still serves its certificate at {addresses}. Power off the old installation first.",
                name=node.name,
                addresses=", ".join(addresses),
            )
        )
