"""Compares all nodes of the cluster: every one says how it stands, and what differs is told, with what to do about it.

What is asked goes through the status group and is answered at once by every daemon; nothing is changed. Nodes that
write meanwhile stand at different revisions for a moment, so a difference of revisions alone is looked at again.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

from cluster import version
from cluster.control.check_requests import VerifiedNode
from cluster.corosync import conf
from cluster.health.findings import Finding, Severity, finding
from cluster.health.preflight import CLOCK_ERROR_S, CLOCK_WARNING_S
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
LOOKS, LOOK_AGAIN_S = 5, 0.3
SERVED_S = 30.0  # after a certificate was written its node serves it, a grace delay included
Answered = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class Heard:
    """What a node said, and when it was heard."""

    said: messages.Standing
    at_s: float

    @property
    def clock_s(self) -> float:
        """How far ahead of ours its clock is, less than the message's way."""
        return self.said.time_s - self.at_s


class Verification:
    """`verify` tells `answered` of each node when it is heard first."""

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
        self._heard: dict[int, Heard] = {}
        board.subscribe(messages.StandingAsked, self._hear)
        board.subscribe(messages.Standing, self._hear)

    async def verify(self, answered: Answered = lambda name: None) -> tuple[dict[int, Heard], list[Finding]]:
        """Who said what, by node id, and what is not as it should be. Raises NotInCluster, Unavailable."""
        document = cluster_document(self._store)
        heard: dict[int, Heard] = {}
        names = {node.node_id: node.name for node in document.nodes()}
        for _ in range(LOOKS):
            heard = await self._ask(names, answered)
            names = {node_id: name for node_id, name in names.items() if node_id not in heard}
            if len({(one.said.epoch, one.said.index) for one in heard.values()}) <= 1:
                break
            await asyncio.sleep(LOOK_AGAIN_S)
        certified = {node.name: self._certificate_fault(node.name) for node in document.nodes()}
        late = {one.node_id for one in self._store.replica.behind}
        stored = {node.name: self._stored_certificate(node.name) for node in document.nodes()}
        return heard, [
            *compare(document, heard, certified), *compare_certificates(document, heard, stored),
            *compare_members(document, heard), *lagging(document, late),
        ]  # fmt: skip

    async def _ask(self, names: Mapping[int, str], answered: Answered) -> dict[int, Heard]:
        self._heard, told = {}, set[int]()
        self._replies.say(messages.StandingAsked())
        end_s = time.monotonic() + ANSWER_S
        while True:
            for node_id in self._heard.keys() - told:
                told.add(node_id)
                if node_id in names:
                    answered(names[node_id])
            if self._board.members <= told or time.monotonic() > end_s:
                return dict(self._heard)
            await asyncio.sleep(POLL_S)

    def _hear(self, node_id: int, message: messages.StandingAsked | messages.Standing) -> None:
        if isinstance(message, messages.Standing):
            self._heard[node_id] = Heard(message, time.time())
        else:
            self._replies.give(self._own)

    async def _own(self) -> messages.Standing:
        corosync = await self._surveyor.corosync_version()
        options, replica = self._options, self._store.replica
        text = options.configuration.read_bytes() if options.configuration.exists() else b""
        key = options.authkey.read_bytes() if options.authkey.exists() else b""
        point = replica.machine.log.commit
        return messages.Standing(
            time.time(), version_of(text), conf.digest(text) if text else "",
            hashlib.sha256(b"quire verify" + key).hexdigest() if key else "", point.epoch, point.index,
            point.hash.hex(), replica.writable, version.VERSION, corosync, self._served.fingerprint,
            tuple(sorted(view.members)) if (view := self._view.current()) is not None else (),
        )  # fmt: skip

    def _certificate_fault(self, name: str) -> str:
        """Why a node's certificate in the tree is not fit for use; "" when it is."""
        tree = self._store.tree
        path, _ = first_start.certificate_paths(name)
        certificate, authority = tree.read(path), tree.read(first_start.AUTHORITY)
        if certificate is None or authority is None:
            return "has no certificate in the cluster configuration"
        now = datetime.fromtimestamp(time.time(), UTC)
        if certificate_authority.needs_renewal(certificate, authority, name, [], now):
            return "has a certificate that has expired, has the wrong name or was not issued by the cluster CA"
        return ""

    def _stored_certificate(self, name: str) -> str:
        """Its fingerprint; "" where there is none that can be read, and for one so new that it is not served yet."""
        tree = self._store.tree
        of_its_own = custom.given(tree, name) is not None
        paths = (custom if of_its_own else first_start).certificate_paths(name)
        entry = tree.find(paths[0])
        if entry is None or entry.data is None or time.time() - entry.mtime_s < SERVED_S:
            return ""
        with contextlib.suppress(ValueError):
            return certificate_authority.fingerprint(entry.data)
        return ""


def rows(document: conf.Document | None, heard: Mapping[int, Heard]) -> list[VerifiedNode]:
    """A row for each node: what it said, for tables."""
    found = []
    for member in document.nodes() if document is not None else ():
        one = heard.get(member.node_id)
        row: VerifiedNode = {"name": member.name, "online": one is not None}
        if one is not None:
            said = one.said
            row |= {
                "config_version": said.config_version,
                "config_digest": said.config_digest,
                "revision": [said.epoch, said.index],
                "store_digest": said.store_digest,
                "version": said.version,
                "corosync": said.corosync,
                "certificate": said.certificate,
                "clock_ms": round(one.clock_s * 1000),
            }
        found.append(row)
    return found


def compare(document: conf.Document, heard: Mapping[int, Heard], certified: Mapping[str, str]) -> list[Finding]:
    """Pure: what differs between nodes, and from the committed configuration."""
    found: list[Finding] = []
    digest = conf.digest(document.source)
    keys = _most([one.said.key_digest for one in heard.values()])
    versions = sorted({one.said.version for one in heard.values()})
    for node in document.nodes():
        if certified.get(node.name):
            found.append(
                finding(
                    "certificate",
                    "error",
                    f"{node.name} {certified[node.name]}.",
                    node.name,
                    Message("Restart quire-node on that node to issue a new one."),
                )
            )
        if node.node_id not in heard:
            found.append(
                finding(
                    "offline",
                    "error",
                    Message("{name} is not responding.", name=node.name),
                    node.name,
                    Message("Start the node and check its links, or remove it if it has failed permanently."),
                )
            )
        else:
            found += _compare_one(node, heard[node.node_id], document.config_version, digest, keys)
    if len(versions) > 1:
        found.append(
            finding(
                "version",
                "warning",
                Message("Mixed versions: {names}.", names=", ".join(versions)),
                "",
                Message("Upgrade the older nodes."),
            )
        )
    engines = sorted({one.said.corosync for one in heard.values() if one.said.corosync})
    if len(engines) > 1:
        found.append(
            finding(
                "corosync",
                "warning",
                Message("Mixed corosync versions: {names}.", names=", ".join(engines)),
                "",
                Message("Upgrade the older nodes, one at a time."),
            )
        )
    return found + _compare_stores(document.nodes(), heard)


def compare_certificates(
    document: conf.Document, heard: Mapping[int, Heard], stored: Mapping[str, str]
) -> list[Finding]:
    """Pure: who serves another certificate than the cluster has for it."""
    return [
        finding(
            "certificate-served",
            "warning",
            Message(
                "{name} serves a certificate that differs from the one in the cluster configuration.", name=node.name
            ),
            node.name,
            Message("Run 'pvecm updatecerts' on that node, or restart quire-node."),
        )
        for node in document.nodes()
        if node.node_id in heard
        and heard[node.node_id].said.certificate
        and stored.get(node.name)
        and heard[node.node_id].said.certificate != stored[node.name]
    ]


def compare_members(document: conf.Document, heard: Mapping[int, Heard]) -> list[Finding]:
    """Pure: whose engine sees other members than most do."""
    most = _most([",".join(map(str, one.said.members)) for one in heard.values()])
    names = {node.node_id: node.name for node in document.nodes()}
    return [
        finding(
            "members",
            "error",
            Message(
                "{names} sees the nodes {names2}, others see {most}.",
                names=names[node_id],
                names2=",".join(map(str, one.said.members)) or "none",
                most=most or "none",
            ),
            names[node_id],
            Message("Check its links and wait for the membership to settle."),
        )
        for node_id, one in sorted(heard.items())
        if node_id in names and ",".join(map(str, one.said.members)) != most
    ]


def lagging(document: conf.Document, late: Collection[int]) -> list[Finding]:
    """Pure: members that do not confirm what they are sent."""
    return [
        finding(
            "lagging",
            "warning",
            Message("{name} has not acknowledged configuration changes for over 10 s.", name=node.name),
            node.name,
            Message("Check that node's disk and load."),
        )
        for node in document.nodes()
        if node.node_id in late
    ]


def _compare_one(node: Node, one: Heard, version_: int, digest: str, key: str) -> list[Finding]:
    said, found = one.said, []
    if said.config_digest != digest:
        found.append(
            finding(
                "configuration",
                "error",
                Message(
                    "{name} has corosync.conf version {config_version} on its disk, not the cluster's version "
                    "{version}.",
                    name=node.name,
                    config_version=said.config_version,
                    version=version_,
                ),
                node.name,
                Message("Restart quire-node on that node to update the file."),
            )
        )
    if said.key_digest != key:
        found.append(
            finding(
                "key",
                "error",
                Message("{name} has a different corosync key.", name=node.name),
                node.name,
                Message("Copy authkey from another node, or remove and rejoin the node."),
            )
        )
    if not said.writable:
        found.append(
            finding(
                "store",
                "error",
                Message("{name} is read-only.", name=node.name),
                node.name,
                Message("Open that node's web interface for the reason."),
            )
        )
    if abs(one.clock_s) > CLOCK_WARNING_S:
        severity: Severity = "error" if abs(one.clock_s) > CLOCK_ERROR_S else "warning"
        way = "ahead of" if one.clock_s > 0 else "behind"
        found.append(
            finding(
                "clock",
                severity,
                f"The clock of {node.name} is {abs(one.clock_s):.1f} s {way} this node's.",
                node.name,
                Message("Use the same NTP servers on both nodes."),
            )
        )
    return found


def _compare_stores(nodes: tuple[Node, ...], heard: Mapping[int, Heard]) -> list[Finding]:
    stands = [(node.name, heard[node.node_id].said) for node in nodes if node.node_id in heard]
    newest = max(((said.epoch, said.index) for _, said in stands), default=(0, 0))
    digests = _most([said.store_digest for _, said in stands if (said.epoch, said.index) == newest])
    found = []
    for name, said in stands:
        if (said.epoch, said.index) != newest:
            found.append(
                finding(
                    "revision",
                    "warning",
                    Message(
                        "{name} is at revision {epoch}.{index}, others at {newest}.{newest2}.",
                        name=name,
                        epoch=said.epoch,
                        index=said.index,
                        newest=newest[0],
                        newest2=newest[1],
                    ),
                    name,
                    Message("This is normal during changes; otherwise check the node's log."),
                )
            )
        elif said.store_digest != digests:
            found.append(
                finding(
                    "digest",
                    "error",
                    Message("The configuration store of {name} differs from the other nodes'.", name=name),
                    name,
                    Message("Run 'pvecm store verify' on that node, then remove and rejoin it."),
                )
            )
    return found


def _most(values: list[str]) -> str:
    """The value most nodes have."""
    return max(sorted(set(values)), key=values.count, default="")
