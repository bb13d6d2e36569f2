"""Removes another node from the cluster, whether it is online or not.

The order matters: the node's vote stops counting in the store while the node can still help commit that change. Only
then is it killed and corosync reloaded. The same commit cleans up the references and writes a tombstone."""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Callable, Iterable
from dataclasses import replace

from cluster.availability import resources, status
from cluster.control.membership_requests import RemovalPreview
from cluster.corosync import conf, names
from cluster.errors import Conflict, NoQuorum, NotFound, Unavailable
from cluster.membership import ceph, references, waiting
from cluster.membership.configuration import NO_QUORUM, finish_earlier, is_link_change_pending, read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.links import trial
from cluster.membership.removal import archived_guests, tombstone
from cluster.membership.removal.lost_node import declare_gone
from cluster.membership.removal.plan import check_plan, order_of, plan_removal
from cluster.membership.removal.retired import predecessor, with_earlier
from cluster.membership.tree_change import TreeChange
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.message import Message, joined
from cluster.model import Node
from cluster.store_files.catalog import NODE_REFERENCES

LEAVE_TIMEOUT_S = 2.0
STILL_VOTES = Message("The other nodes still need its vote. Bring all nodes online.")
Log = Callable[[str], None]


async def read_plan(host: Host, node: str) -> RemovalPreview:
    """Raises InvalidInput, NotInCluster, NotFound."""
    name = names.node_name(node)
    document = await host.departing(name) or conf.parse((await read_configuration(host)).data)
    await check_still_there(host, document, name)
    writable = (await host.store_state()).writable
    plan = plan_removal(document.nodes(), await host.online_nodes(), name, writable)
    if not plan.obstacle and await is_link_change_pending(host):
        plan = replace(plan, obstacle=trial.PENDING)
    declarable = name != host.name and await host.may_go_on_without(plan.node_id)
    found = references.references(await referring_files(host), await host.store_paths(), name)
    rests = witness_rule.rests(await witness_rule.read_witness(host), plan.after.nodes)
    plan = replace(plan, references=found, declarable=declarable, warnings=plan.warnings + ((rests,) if rests else ()))
    if declarable and not writable and (warning := await ceph.left_behind(host, name)):
        plan = replace(plan, warnings=(*plan.warnings, warning))
    elif writable or name != host.name:  # a survivor without quorum may leave by force
        plan = replace(plan, ceph=await ceph.obstacle(host, name))
    return replace(plan, order=order_of(plan))


async def remove_node(
    host: Host,
    additions: Additions,
    clock: Clock,
    node: str,
    user: str,
    log: Log = lambda _: None,
    *,
    gone: bool = False,
) -> tuple[str, ...]:
    """Returns warnings. With `gone` the node is declared permanently lost, so half of the votes are enough. Raises
    InvalidInput, NotInCluster, NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown, Unavailable."""
    name = names.node_name(node)
    async with additions.in_turn():
        stored = await read_configuration(host)
        if name == host.name:
            raise Conflict(f"{name} is the local node. Remove it from another node, or use Leave cluster.")
        document = await host.departing(name) or conf.parse(stored.data)
        if document.node(name) is None:
            await finish_earlier(host)
        await check_still_there(host, document, name)
        entry = next(one for one in document.nodes() if one.name == name)
        state = await waiting.settled(host, clock)
        # Retiring the node needs both the cluster's and Ceph's quorum, which may be lost with it.
        if state.writable and (not gone or name in await host.online_nodes()):
            await ceph.check_unused(host, name)
        left_behind = await ceph.left_behind(host, name)
        if gone and not state.writable:
            await declare_gone(host, document, entry, user)
            log(f"Drop the vote of {name}, which is permanently lost: OK")
            state = await host.store_state()
        if not state.writable or await host.departing(name):
            raise NoQuorum(await _read_only_message(host, entry, STILL_VOTES if state.writable else state.reason))
        if conf.parse((await read_configuration(host)).data).node(name) is None:  # only its vote was left
            await _clean_up_unlisted(host, clock, entry, user)
            await finish_earlier(host)
            return (left_behind,) if left_behind else ()
        plan = plan_removal(document.nodes(), await host.online_nodes(), name, writable=True)
        check_plan(plan)
        after = plan.after
        log(f"Without {name} {after.present_votes} votes are present and {after.needed_votes} are needed: OK")
        changed = conf.render(await witness_rule.fit(host, conf.remove_node(document, name))).encode()
        await host.check_configuration(changed)
        await host.commit_removal(changed, stored.digest, plan.node_id, await removal_cleanup(host, clock, entry, user))
        log("Remove the node from the configuration and clean up its references: OK")
        warnings = await _reload_engines(host, plan, clock)
        log("Reload the configuration on all nodes: OK")
        additions.forget(name)
        await host.cluster_log(f"deleting node {name} from cluster, by {user}")
        return (*warnings, left_behind) if left_behind else warnings


async def _clean_up_unlisted(host: Host, clock: Clock, node: Node, user: str) -> None:
    """A node that was leaving has a tombstone, but is not archived. One whose entry was deleted by hand has neither."""
    stored = await host.store_read(tombstone.stone_path(node.name))
    fingerprint = await certificate_fingerprint(host, node.name)
    stone = tombstone.read(stored.data) if stored else None
    if stone is None or stone.reinstated or fingerprint not in ("", stone.fingerprint):
        await host.store_clean(await removal_cleanup(host, clock, node, user))
    elif stone.left and fingerprint:
        await host.store_clean(tombstone.archiving(node.name, await host.store_paths()))


async def _read_only_message(host: Host, node: Node, reason: str) -> str:
    refusal = Message("{name} cannot be removed now: {reason}", name=node.name, reason=reason or NO_QUORUM)
    advice = Message("If {name} will not return, remove it as permanently lost.", name=node.name)
    return joined([refusal, advice]) if await host.may_go_on_without(node.node_id) else refusal


async def check_still_there(host: Host, document: conf.Document, name: str) -> None:
    if document.node(name) is not None:
        return
    if await predecessor(host, name):
        raise NotFound(
            Message("{name} awaits its replacement. To remove it instead, undo its removal first.", name=name)
        )
    if await host.store_read(tombstone.stone_path(name)) is not None:
        raise NotFound(Message("{name} has already been removed from the cluster.", name=name))
    raise NotFound(Message("No node named {name} is part of the cluster.", name=name))


async def referring_files(host: Host) -> dict[str, bytes]:
    stored = {path: await host.store_read(path) for path in NODE_REFERENCES}
    return {path: one.data for path, one in stored.items() if one is not None}


async def removal_cleanup(host: Host, clock: Clock, node: Node, user: str, *, left: bool = False) -> TreeChange:
    """The cleanup for this node's removal. A node that leaves on its own keeps its directory until it is gone."""
    fingerprint, files = await certificate_fingerprint(host, node.name), await referring_files(host)
    paths = await host.store_paths()
    staying = _to_be_taken_over(files.get(resources.PATH, b""), paths, node.name)
    is_kept = {"": False, "failover": bool(staying) and not left, "leaving": left}
    files = {path: data for path, data in files.items() if not is_kept[NODE_REFERENCES[path].kept_for]}
    stone, changed = tombstone.made(node, user, clock.unix_s(), fingerprint, files, left=left)
    stone = await with_earlier(host, stone)
    change = tombstone.tree_change(stone, changed, files, paths, archive=not left, staying=staying)
    return await archived_guests.archived(host, node.name, change)


def _to_be_taken_over(protected: bytes, paths: Iterable[str], name: str) -> set[str]:
    """The configs of the node's HA guests and its HA status, which the failover still needs."""
    ids = {
        resources.guest_of(sid)
        for sid, each in resources.parse(protected)[0].items()
        if each.state in ("started", "stopped")
    }
    guests = {path for path in references.own_paths(paths, name) if references.guests_in([path]) & ids}
    return guests and {*guests, status.agent_path(name)}


async def certificate_fingerprint(host: Host, name: str) -> str:
    """The fingerprint of the node's certificate, or "" if it has no valid one."""
    certificate = await host.store_read(f"nodes/{name}/pve-ssl.pem")
    try:
        der = ssl.PEM_cert_to_DER_cert(certificate.data.decode("ascii") if certificate else "")
    except ValueError:
        return ""
    return hashlib.sha256(der).digest().hex(":").upper()


async def _reload_engines(host: Host, plan: RemovalPreview, clock: Clock) -> tuple[str, ...]:
    """The removal is already committed, so failures are only warnings. A node that does not leave in time is killed."""
    warnings = []
    end_s = clock.monotonic_s() + LEAVE_TIMEOUT_S
    try:
        while plan.node_id in (await host.engine_status()).nodes and clock.monotonic_s() < end_s:
            await clock.sleep(waiting.POLL_S)
        if plan.node_id in (await host.engine_status()).nodes:
            await host.end_member(plan.node_id)
    except Unavailable as error:
        warnings.append(f"{plan.node} could not be killed: {error.message}")
    try:
        await host.activate_configuration()
    except Unavailable as error:
        warnings.append(f"The engine has not read the new configuration yet: {error.message}")
    return tuple(warnings)
