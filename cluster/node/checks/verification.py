"""Compares the state of all nodes through the status group, and reports differences with advice.

Revisions differ briefly during writes, so such a difference is checked again before it is reported."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

from cluster import version
from cluster.control.check_requests import VerifiedNode
from cluster.corosync import conf
from cluster.health.findings import Finding, finding
from cluster.health.preflight import about_clocks
from cluster.message import Message
from cluster.model import Node
from cluster.node.certificates import certificate_authority, custom, first_start
from cluster.node.certificates.own_files import version_of
from cluster.node.certificates.served import ServedCertificate
from cluster.node.checks.surveyor import NodeSurveyor
from cluster.node.membership.preconditions import cluster_document
from cluster.node.options import Options
from cluster.node.status import messages
from cluster.node.status.board import Board
from cluster.node.status.replies import Replies
from cluster.node.status.view import ViewTracker
from cluster.node.store.local_store import LocalStore

ANSWER_S, POLL_S = 5.0, 0.05
ATTEMPTS, RETRY_S = 5, 0.3
SERVED_S = 30.0  # how long a node may take to serve a new certificate
Answered = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class Response:
    state: messages.Standing
    at_s: float

    @property
    def clock_s(self) -> float:
        """How far the node's clock is ahead, minus the transit time."""
        return self.state.time_s - self.at_s


class Verification:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        board: Board,
        replies: Replies,
        surveyor: NodeSurveyor,
        served: ServedCertificate,
        view: ViewTracker,
    ) -> None:
        self._options, self._store, self._board, self._replies = options, store, board, replies
        self._surveyor, self._served, self._view = surveyor, served, view
        self._responses: dict[int, Response] = {}
        board.subscribe(messages.StandingAsked, self._on_message)
        board.subscribe(messages.Standing, self._on_message)

    async def verify(self, answered: Answered = lambda name: None) -> tuple[dict[int, Response], list[Finding]]:
        """Returns the responses by node ID, and the findings. Calls `answered` once for each node that responds."""
        document = cluster_document(self._store)
        responses: dict[int, Response] = {}
        names = {node.node_id: node.name for node in document.nodes()}
        for _ in range(ATTEMPTS):
            responses = await self._ask(names, answered)
            names = {node_id: name for node_id, name in names.items() if node_id not in responses}
            if len({(one.state.epoch, one.state.index) for one in responses.values()}) <= 1:
                break
            await asyncio.sleep(RETRY_S)
        certified = {node.name: self._certificate_fault(node.name) for node in document.nodes()}
        late = {one.node_id for one in self._store.replica.behind}
        stored = {node.name: self._stored_certificate(node.name) for node in document.nodes()}
        found = [*compare(document, responses, certified), *compare_certificates(document, responses, stored)]
        return responses, [*found, *compare_members(document, responses), *lagging(document, late)]

    async def _ask(self, names: Mapping[int, str], answered: Answered) -> dict[int, Response]:
        self._responses, reported = {}, set[int]()
        self._replies.say(messages.StandingAsked())
        end_s = time.monotonic() + ANSWER_S
        while True:
            for node_id in self._responses.keys() - reported:
                reported.add(node_id)
                if node_id in names:
                    answered(names[node_id])
            if self._board.members <= reported or time.monotonic() > end_s:
                return dict(self._responses)
            await asyncio.sleep(POLL_S)

    def _on_message(self, node_id: int, message: messages.StandingAsked | messages.Standing) -> None:
        if isinstance(message, messages.Standing):
            self._responses[node_id] = Response(message, time.time())
        else:
            self._replies.give(self._own)

    async def _own(self) -> messages.Standing:
        corosync = await self._surveyor.corosync_version()
        options, replica = self._options, self._store.replica
        text = options.configuration.read_bytes() if options.configuration.exists() else b""
        key = options.authkey.read_bytes() if options.authkey.exists() else b""
        point = replica.machine.log.commit
        view = self._view.current()
        return messages.Standing(
            time_s=time.time(),
            config_version=version_of(text),
            config_digest=conf.digest(text) if text else "",
            key_digest=hashlib.sha256(b"quire verify" + key).hexdigest() if key else "",
            epoch=point.epoch,
            index=point.index,
            store_digest=point.hash.hex(),
            writable=replica.writable,
            version=version.VERSION,
            corosync=corosync,
            certificate=self._served.fingerprint,
            members=tuple(sorted(view.members)) if view is not None else (),
        )

    def _certificate_fault(self, name: str) -> str:
        """Why the node's stored certificate is unusable, or ""."""
        tree = self._store.tree
        path, _ = first_start.certificate_paths(name)
        certificate, authority = tree.read(path), tree.read(first_start.AUTHORITY)
        if certificate is None or authority is None:
            return Message("{name} has no certificate in the cluster configuration.", name=name)
        now = datetime.fromtimestamp(time.time(), UTC)
        if certificate_authority.needs_renewal(certificate, authority, name, [], now):
            return Message(
                "{name} has a certificate that has expired, has the wrong name or was not issued by the cluster CA.",
                name=name,
            )
        return ""

    def _stored_certificate(self, name: str) -> str:
        """The fingerprint, or "" if the certificate is unreadable or too new to be served yet."""
        tree = self._store.tree
        of_its_own = custom.given(tree, name) is not None
        paths = (custom if of_its_own else first_start).certificate_paths(name)
        entry = tree.find(paths[0])
        if entry is None or entry.data is None or time.time() - entry.mtime_s < SERVED_S:
            return ""
        with contextlib.suppress(ValueError):
            return certificate_authority.fingerprint(entry.data)
        return ""


def rows(document: conf.Document | None, responses: Mapping[int, Response]) -> list[VerifiedNode]:
    found = []
    for member in document.nodes() if document is not None else ():
        one = responses.get(member.node_id)
        row: VerifiedNode = {"name": member.name, "online": one is not None}
        if one is not None:
            state = one.state
            row |= {
                "config_version": state.config_version,
                "config_digest": state.config_digest,
                "revision": [state.epoch, state.index],
                "store_digest": state.store_digest,
                "version": state.version,
                "corosync": state.corosync,
                "certificate": state.certificate,
                "clock_ms": round(one.clock_s * 1000),
            }
        found.append(row)
    return found


def compare(document: conf.Document, responses: Mapping[int, Response], certified: Mapping[str, str]) -> list[Finding]:
    found: list[Finding] = []
    key = _most([one.state.key_digest for one in responses.values()])
    for node in document.nodes():
        if fault := certified.get(node.name):
            advice = Message("Restart quire-node on that node to issue a new one.")
            found.append(finding("certificate", "error", fault, node.name, advice))
        if node.node_id in responses:
            found += _compare_one(node.name, responses[node.node_id], document, key)
        else:
            sentence = Message("{name} is not responding.", name=node.name)
            advice = Message("Start the node and check its links, or remove it if it has failed permanently.")
            found.append(finding("offline", "error", sentence, node.name, advice))
    if len(versions := sorted({one.state.version for one in responses.values()})) > 1:
        sentence = Message("Mixed versions: {names}.", names=", ".join(versions))
        found.append(finding("version", "warning", sentence, advice=Message("Upgrade the older nodes.")))
    if len(versions := sorted({one.state.corosync for one in responses.values() if one.state.corosync})) > 1:
        sentence = Message("Mixed corosync versions: {names}.", names=", ".join(versions))
        advice = Message("Upgrade the older nodes, one at a time.")
        found.append(finding("corosync", "warning", sentence, advice=advice))
    return [*found, *_compare_stores(document.nodes(), responses)]


def compare_certificates(
    document: conf.Document, responses: Mapping[int, Response], stored: Mapping[str, str]
) -> list[Finding]:
    found, advice = [], Message("Run 'pvecm updatecerts' on that node, or restart quire-node.")
    for node in document.nodes():
        served = responses[node.node_id].state.certificate if node.node_id in responses else ""
        if served and stored.get(node.name) and served != stored[node.name]:
            sentence = Message(
                "{name} serves a certificate that differs from the one in the cluster configuration.", name=node.name
            )
            found.append(finding("certificate-served", "warning", sentence, node.name, advice))
    return found


def compare_members(document: conf.Document, responses: Mapping[int, Response]) -> list[Finding]:
    seen = {node_id: ",".join(map(str, one.state.members)) or "none" for node_id, one in responses.items()}
    names, most = {node.node_id: node.name for node in document.nodes()}, _most(list(seen.values()))
    found, advice = [], Message("Check its links and wait for the membership to settle.")
    for node_id, ids in sorted(seen.items()):
        if ids != most and (name := names.get(node_id)):
            sentence = Message("{name} sees the nodes {ids}, others see {most}.", name=name, ids=ids, most=most)
            found.append(finding("members", "error", sentence, name, advice))
    return found


def lagging(document: conf.Document, late: Collection[int]) -> list[Finding]:
    found = []
    for name in (node.name for node in document.nodes() if node.node_id in late):
        sentence = Message("{name} has not acknowledged configuration changes for over 10 s.", name=name)
        found.append(finding("lagging", "warning", sentence, name, Message("Check that node's disk and load.")))
    return found


def _compare_one(name: str, one: Response, document: conf.Document, key: str) -> Iterator[Finding]:
    if one.state.config_digest != conf.digest(document.source):
        sentence = Message(
            "{name} has corosync.conf version {config_version} on its disk, not the cluster's version {version}.",
            name=name,
            config_version=one.state.config_version,
            version=document.config_version,
        )
        advice = Message("Restart quire-node on that node to update the file.")
        yield finding("configuration", "error", sentence, name, advice)
    if one.state.key_digest != key:
        advice = Message("Copy authkey from another node, or remove and rejoin the node.")
        yield finding("key", "error", Message("{name} has a different corosync key.", name=name), name, advice)
    if not one.state.writable:
        advice = Message("Open that node's web interface for the reason.")
        yield finding("store", "error", Message("{name} is read-only.", name=name), name, advice)
    yield from (each for each in about_clocks([(name, one.clock_s)]) if each.severity != "ok")


def _compare_stores(nodes: tuple[Node, ...], responses: Mapping[int, Response]) -> Iterator[Finding]:
    states = {node.name: responses[node.node_id].state for node in nodes if node.node_id in responses}
    newest = max(((state.epoch, state.index) for state in states.values()), default=(0, 0))
    digest = _most([state.store_digest for state in states.values() if (state.epoch, state.index) == newest])
    for name, state in states.items():
        if (state.epoch, state.index) != newest:
            own, other = f"{state.epoch}.{state.index}", f"{newest[0]}.{newest[1]}"
            sentence = Message("{name} is at revision {own}, others at {other}.", name=name, own=own, other=other)
            advice = Message("This is normal during changes; otherwise check the node's log.")
            yield finding("revision", "warning", sentence, name, advice)
        elif state.store_digest != digest:
            sentence = Message("The configuration store of {name} differs from the other nodes'.", name=name)
            advice = Message("Run 'pvecm store verify' on that node, then remove and rejoin it.")
            yield finding("digest", "error", sentence, name, advice)


def _most(values: list[str]) -> str:
    """The most common value."""
    return max(sorted(set(values)), key=values.count, default="")
