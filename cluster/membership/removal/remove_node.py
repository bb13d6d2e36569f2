"""A member takes another node out of the cluster, dead or alive: the majority commits it, then the engine hears of it.

Short, as Proxmox VE's. The order matters: the removed node's vote stops counting in the store while it may still help
to decide that; only then is it ended, and every engine told. Whatever names the node is cleaned or archived in the same
change, which leaves a tombstone. What it would mean beforehand is `removal_plan.py`; a node that leaves by itself is
`leave.py`; the way back is `undo_removal.py`.
"""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Callable, Iterable
from dataclasses import replace

from cluster.availability import resources, status
from cluster.control.membership_requests import RemovalPreview
from cluster.corosync import conf, names
from cluster.errors import Conflict, NoQuorum, NotFound, Unavailable
from cluster.membership import references, waiting
from cluster.membership.configuration import finish_earlier, read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.removal import tombstone
from cluster.membership.removal.lost_node import declare_gone
from cluster.membership.removal.plan import check_plan, order_of, plan_removal
from cluster.membership.tree_change import TreeChange
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.model import Node

GOES_BY_ITSELF_S = 2.0
Tell = Callable[[str], None]


async def read_plan(host: Host, node: str) -> RemovalPreview:
    """Raises InvalidInput, NotInCluster, NotFound."""
    name = names.node_name(node)
    stored = await read_configuration(host)
    document = conf.parse(stored.data)
    await check_still_there(host, document, name)
    writable = (await host.store_state()).writable
    plan = plan_removal(document.nodes(), await host.online_nodes(), name, writable)
    declarable = name != host.name and await host.may_go_on_without(plan.node_id)
    found = references.references(await naming_files(host), await host.store_paths(), name)
    kept = await host.store_read(witness_rule.PATH)
    rests = witness_rule.rests(witness_rule.decode(kept.data) if kept is not None else None, plan.after.nodes)
    plan = replace(
        plan, references=found, declarable=declarable, warnings=(*plan.warnings, *([rests] if rests else []))
    )
    return replace(plan, order=order_of(plan))


async def remove_node(
    host: Host, additions: Additions, clock: Clock, node: str, user: str, tell: Tell = lambda _: None,
    *, gone: bool = False,
) -> tuple[str, ...]:  # fmt: skip
    """Take `node` out; returns what is worth knowing afterwards, as sentences. `gone`: somebody declares that it never
    comes back, so that half of the votes is enough. Raises InvalidInput, NotInCluster,
    NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown, Unavailable. `tell` hears of each step once it is done."""
    name = names.node_name(node)
    async with additions.in_turn():
        stored = await read_configuration(host)
        if name == host.name:
            raise Conflict(f"{name} is the node you are asking. Remove it from another node, or let it leave.")
        document = conf.parse(stored.data)
        if document.node(name) is None:
            await finish_earlier(host)
        await check_still_there(host, document, name)
        entry = next(one for one in document.nodes() if one.name == name)
        state = await waiting.settled(host, clock)
        if gone and not state.writable:
            await declare_gone(host, document, entry, user)
            tell(f"Go on without the vote of {name}, which is gone for good: OK")
            state = await host.store_state()
        if not state.writable:
            raise NoQuorum(await _not_now(host, entry, state.reason))
        plan = plan_removal(document.nodes(), await host.online_nodes(), name, writable=True)
        check_plan(plan)
        after = plan.after
        tell(f"Without {name} {after.present_votes} votes are present and {after.needed_votes} are needed: OK")
        changed = conf.render(await witness_rule.fit(host, conf.remove_node(document, name))).encode()
        await host.check_configuration(changed)
        await host.commit_removal(changed, stored.digest, plan.node_id, await farewell(host, clock, entry, user))
        tell("Take it out of the configuration, and clean up what named it: OK")
        warnings = await _tell_engines(host, plan, clock)
        tell("Have every node's engine read that: OK")
        additions.forget(name)
        await host.cluster_log(f"deleting node {name} from cluster, by {user}")
        return warnings


async def _not_now(host: Host, node: Node, reason: str) -> str:
    way = f" If {node.name} never comes back, remove it as gone for good."
    said = f"{node.name} cannot be removed now: {reason or 'the cluster has no quorum'}"
    return said + (way if await host.may_go_on_without(node.node_id) else "")


async def check_still_there(host: Host, document: conf.Document, name: str) -> None:
    """Raises NotFound; in plainer words for a node that was taken out before."""
    if document.node(name) is not None:
        return
    if await host.store_read(tombstone.stone_path(name)) is not None:
        raise NotFound(f"{name} is gone already: it is no part of the cluster any more. Nothing has to be done.")
    raise NotFound(Message("No node named {name} is part of the cluster.", name=name))


async def naming_files(host: Host) -> dict[str, bytes]:
    """The files that may name a node, as far as there are any."""
    stored = {path: await host.store_read(path) for path in references.PATHS}
    return {path: one.data for path, one in stored.items() if one is not None}


async def farewell(host: Host, clock: Clock, node: Node, user: str, *, left: bool = False) -> TreeChange:
    """What is cleaned up when this node goes. A node that leaves by itself keeps its folder until it is gone."""
    shown, files = await certificate_shown(host, node.name), await naming_files(host)
    stone, fresh = tombstone.made(node, user, clock.unix_s(), shown, files, left=left)
    paths = await host.store_paths()
    staying = _to_be_taken_over(files.get(resources.PATH, b""), paths, node.name)
    return tombstone.tree_change(stone, fresh, files, paths, archive=not left, staying=staying)


def _to_be_taken_over(protected: bytes, paths: Iterable[str], name: str) -> set[str]:
    """The files of a node's protected guests, and its pledge: high availability gives them to other nodes."""
    ids = {
        resources.guest_of(sid)
        for sid, each in resources.parse(protected)[0].items()
        if each.state in ("started", "stopped")
    }
    guests = {path for path in references.own_paths(paths, name) if references.guests_in([path]) & ids}
    return guests and {*guests, status.agent_path(name)}


async def certificate_shown(host: Host, name: str) -> str:
    """By which the members know that node; empty where it has none."""
    certificate = await host.store_read(f"nodes/{name}/pve-ssl.pem")
    return _fingerprint(certificate.data) if certificate is not None else ""


def _fingerprint(pem: bytes) -> str:
    """As nodes show it; empty for what is no certificate."""
    try:
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem.decode("ascii"))).digest().hex(":").upper()
    except ValueError:
        return ""


async def _tell_engines(host: Host, plan: RemovalPreview, clock: Clock) -> tuple[str, ...]:
    """The removal holds by now: what fails here is told, not raised. A node that hears of its removal goes by itself;
    one that does not is ended."""
    warnings = []
    end_s = clock.monotonic_s() + GOES_BY_ITSELF_S
    try:
        while plan.node_id in (await host.engine_status()).nodes and clock.monotonic_s() < end_s:
            await clock.sleep(waiting.POLL_S)
        if plan.node_id in (await host.engine_status()).nodes:
            await host.end_member(plan.node_id)
    except Unavailable as error:
        warnings.append(f"{plan.node} could not be ended: {error.message}")
    try:
        await host.activate_configuration()
    except Unavailable as error:
        warnings.append(f"The engine has not read the new configuration yet: {error.message}")
    return tuple(warnings)
