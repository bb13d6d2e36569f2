"""Checks of this node's own state before it creates or joins a cluster.

As in Proxmox VE, `force` turns errors into warnings. It does not override an address that no other node can use."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from typing import Literal

from cluster.corosync import conf
from cluster.errors import Conflict
from cluster.health.findings import Finding, Fix
from cluster.membership import ceph, versions
from cluster.membership.host import Host
from cluster.membership.preflight.own_addresses import lost_addresses
from cluster.membership.references import guests_in
from cluster.membership.workflow.steps import Run
from cluster.message import Message, joined
from cluster.model import Link

CHOOSE: Fix = "choose-address"


async def inspect_create(host: Host, links: Iterable[Link]) -> list[Finding]:
    return [
        *await _membership(host),
        *await _engine(host),
        *await _old_configuration(host),
        *await inspect_links(host, links),
    ]


async def inspect_join(host: Host, links: Iterable[Link]) -> list[Finding]:
    """Links that are chosen later are checked with `inspect_links`."""
    found = [*await _membership(host), *await _engine(host), *await _key(host), *await _old_configuration(host)]
    found += await _content(host)
    return [*found, *await inspect_links(host, links)]


async def inspect_now(host: Host) -> list[Finding]:
    """Checks a member's health, or whether a standalone node could join. Includes the checks that passed."""
    if await host.configured_cluster():
        return await _member(host)
    return await inspect_rows(host, (Link(0, host.address),), joins=True)


async def inspect_rows(host: Host, links: Iterable[Link], joins: bool) -> list[Finding]:
    """Like `inspect_create`, or with `joins` like `inspect_join`, but includes the checks that passed."""
    parts = {
        "membership": (await _membership(host), Message("This node is standalone.")),
        "engine": (await _engine(host), Message("No other corosync instance is running.")),
        "key": (await _key(host) if joins else [], Message("No conflicting corosync key was found.")),
        "configuration": (
            await _old_configuration(host),
            Message("No corosync.conf from a previous cluster was found."),
        ),
        "content": (await _content(host) if joins else [], Message("No local configuration will be replaced.")),
    }
    rows = [
        each for code, (findings, sentence) in parts.items() for each in findings or [Finding(code, "ok", sentence)]
    ]
    return [*rows, *await link_rows(host, links)]


async def link_rows(host: Host, links: Iterable[Link]) -> list[Finding]:
    links = tuple(links)
    addresses = ", ".join(link.address for link in links)
    usable = Finding("link", "ok", Message("{addresses} can be used for cluster links.", addresses=addresses))
    return await inspect_links(host, links) or ([usable] if links else [])


async def _member(host: Host) -> list[Finding]:
    engine, store = await host.engine_status(), await host.store_state()
    stored, local = await host.store_read("corosync.conf"), await host.read_local_configuration()
    quorate = engine.quorum is not None and engine.quorum.quorate
    document = conf.parse(stored.data) if stored is not None else None
    lost = lost_addresses(
        versions.newest(document, versions.parse_or_none(local)), host.name, await host.local_addresses()
    )
    silent = ", ".join(f"node {link.peer_node_id} on link {link.link}" for link in engine.links if not link.connected)
    no_status = (
        "The engine is not running." if engine.stopped else f"The engine is not responding: {engine.unanswered}."
    )
    has_key, current = await host.read_local_key() is not None, stored is not None and stored.data == local
    return [
        _result("engine", engine.running, "The engine is running.", no_status),
        _result("address", not lost, Message("All link addresses are configured on this node."), lost),
        _result("quorum", quorate, "The cluster is quorate.", "The cluster has no quorum."),
        _result("store", store.writable, "The store is writable.", f"The store is read-only: {store.reason}"),
        _result("key", has_key, "The corosync key is present.", "The corosync key is missing."),
        _result(
            "configuration",
            current,
            "The local corosync.conf matches the cluster's.",
            "The local corosync.conf differs from the cluster's.",
        ),
        _result("links", not silent, "All links are up.", f"No answer from {silent}.", "warning"),
    ]


def _result(code: str, good: bool, yes: str, no: str, otherwise: Literal["error", "warning"] = "error") -> Finding:
    return Finding(code, "ok", yes) if good else Finding(code, otherwise, no)


def settle_findings(findings: list[Finding], run: Run, force: bool = False) -> None:
    """Logs all findings, and raises Conflict if one of them is blocking."""
    blocking = [f for f in findings if f.severity == "error" and (f.firm or not force)]
    for finding in findings:
        if finding not in blocking:
            run.warn(finding.sentence)
    if not blocking:
        return
    for finding in blocking if len(blocking) > 1 else ():
        run.log(f"* {finding.sentence}")
    more = Message("({count} more above)", count=len(blocking) - 1) if len(blocking) > 1 else ""
    raise Conflict(joined([blocking[0].sentence, more]))


async def _membership(host: Host) -> list[Finding]:
    name = await host.configured_cluster()
    if not name:
        return []
    return [Finding("in-cluster", "error", Message("This node is already a member of the cluster {name}.", name=name))]


async def _engine(host: Host) -> list[Finding]:
    if not (await host.engine_status()).running or await host.configured_cluster():
        return []
    sentence = Message(
        "corosync is already running on this node with a configuration that Quire does not manage. Stop it "
        "first (systemctl disable --now corosync)."
    )
    return [Finding("engine-running", "error", sentence)]


async def _key(host: Host) -> list[Finding]:
    if await host.read_local_key() is None:
        return []
    sentence = Message(
        "This node already has a corosync key (authkey), possibly from a previous cluster; remove it first."
    )
    return [Finding("key-present", "error", sentence, fix="remove-leftovers")]


def is_packaged_sample(conf: bytes) -> bool:
    """Whether this is the example file of Debian's corosync package."""
    return b"cluster_name: debian" in conf and b"Please read the corosync.conf.5 manual page" in conf


async def _old_configuration(host: Host) -> list[Finding]:
    present = await host.read_local_configuration()
    if present is None or is_packaged_sample(present) or await host.configured_cluster():
        return []
    sentence = Message("The existing corosync.conf on this node, which Quire does not manage, will be replaced.")
    return [Finding("configuration-present", "warning", sentence, fix="remove-leftovers")]


async def _content(host: Host) -> list[Finding]:
    # The join itself compares a survivor's Ceph cluster with the peer's.
    if await ceph.is_deployed(host) and not (await host.configured_cluster() or await ceph.is_survivor(host)):
        return [Finding("ceph-present", "error", ceph.OWN_CLUSTER, firm=True)]
    guests = sorted(guests_in(await host.store_paths()))
    if guests:
        some = ", ".join(map(str, guests[:5])) + (" …" if len(guests) > 5 else "")
        sentence = Message(
            "This node has guests ({ids}) whose IDs could conflict. Import its configuration when joining: "
            "guests with a conflicting ID get a new one.",
            ids=some,
        )
        return [Finding("guests-present", "error", sentence)]
    if not await host.store_is_pristine():
        sentence = Message("The cluster's configuration will replace this node's; a backup is kept.")
        return [Finding("content-replaced", "warning", sentence)]
    return []


async def inspect_links(host: Host, links: Iterable[Link]) -> list[Finding]:
    local = await host.local_addresses()
    found: list[Finding] = []
    for link in links:
        resolved = await host.resolve(link.address)
        what = Message("Link {number}: {address}", number=link.number, address=link.address)
        if not resolved:
            sentence = Message("{link} cannot be resolved.", link=what)
            found.append(Finding("address-unknown", "error", sentence, firm=True, fix=CHOOSE))
        elif host.engine_name == "corosync" and any(ipaddress.ip_address(one).is_loopback for one in resolved):
            sentence = Message("{link} is a loopback address, which other nodes cannot reach.", link=what)
            found.append(Finding("address-loopback", "error", sentence, firm=True, fix=CHOOSE))
        elif not set(resolved) & set(local):
            sentence = Message("{link} is not an address of this node.", link=what)
            found.append(Finding("address-not-local", "error", sentence, fix=CHOOSE))
    return found
