"""Sends this node's corosync.conf to other members over HTTPS, and collects their responses.

Members are authenticated by their certificates in the local store. `status_handlers.py` responds."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

import msgspec

from cluster import codec
from cluster.control import peer
from cluster.control.membership_requests import MembershipQuery, MembershipStatus
from cluster.control.proof import NOT_PROVEN
from cluster.corosync.conf import Document
from cluster.errors import FingerprintMismatch, PeerRefused, QuireError
from cluster.membership.removal import tombstone
from cluster.node.access.keys import corosync_key
from cluster.node.certificates import certificate_authority, custom, first_start
from cluster.node.membership import reachability
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import Rename

CERTIFICATES_MAX = 3

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Contact:
    name: str
    address: str
    fingerprint: str


@dataclass(slots=True)
class Responses:
    """By node name. `strangers` has the addresses that present an unknown certificate."""

    statuses: dict[str, MembershipStatus] = field(default_factory=dict)
    strangers: dict[str, str] = field(default_factory=dict)
    other_keys: set[str] = field(default_factory=set)

    @property
    def with_quorum(self) -> str:
        """A member that has quorum, or ""."""
        return next((name for name, status in self.statuses.items() if status.admission), "")


@dataclass(frozen=True)
class MemberQueries:
    options: Options
    store: LocalStore

    async def query(
        self, documents: Iterable[Document], skipped: Collection[int], offer: MembershipStatus, deadline_s: float
    ) -> Responses:
        """Queries the nodes of these files. Returns as soon as a response is final."""
        responses = Responses()
        contacts = self._contacts(documents, {*skipped, self.store.node_id()})
        queries = [asyncio.create_task(self._query(each, offer, deadline_s, responses)) for each in contacts]
        try:
            for query in asyncio.as_completed(queries):
                await query
                if any(each.is_final for each in responses.statuses.values()):
                    break
        finally:
            for task in queries:
                task.cancel()
        return responses

    def _contacts(self, documents: Iterable[Document], skipped: Collection[int]) -> list[Contact]:
        tree, found = self.store.tree, []
        for node in (node for document in documents for node in document.nodes() if node.node_id not in skipped):
            certificate = tree.read(first_start.certificate_paths(node.name)[0])
            if certificate is None:
                continue
            try:
                given = custom.given(tree, node.name)
                addresses = certificate_authority.addresses(certificate)
                fingerprint = certificate_authority.fingerprint(given[0] if given else certificate)
            except (QuireError, ValueError):
                log.info("The certificate of %s in this node's store is invalid; skipping the node.", node.name)
                continue
            # The web server's address need not be a link address.
            found += [Contact(node.name, each, fingerprint) for each in (*addresses, *(x.address for x in node.links))]
        return list(dict.fromkeys(found))

    async def _query(self, contact: Contact, offer: MembershipStatus, deadline_s: float, responses: Responses) -> None:
        if not await reachability.answers(contact.address, self.options.port):  # a request would block a thread
            return
        for certificate in self._own_certificates():
            try:
                status = await self._query_as(certificate, contact, offer, deadline_s)
            except FingerprintMismatch:
                responses.strangers[contact.name] = contact.address
                return
            except (QuireError, OSError, TimeoutError, ValueError) as error:  # ValueError: malformed data
                log.debug("%s did not report whether this node is a member: %s", contact.name, error)
                if not (isinstance(error, PeerRefused) and error.message == NOT_PROVEN):
                    return
                responses.other_keys.add(contact.name)
                continue
            if status != MembershipStatus():
                responses.statuses[contact.name] = status
            if status.is_final:
                return

    async def _query_as(
        self, own: bytes, contact: Contact, offer: MembershipStatus, deadline_s: float
    ) -> MembershipStatus:
        body = codec.to_json(
            MembershipQuery(
                self.options.name, certificate_authority.fingerprint(own), offer.configuration, offer.version
            )
        )
        member = peer.Peer(contact.address, self.options.port, contact.fingerprint, deadline_s=deadline_s)
        status = await peer.standing(member, self.store.node_id(), corosync_key(self.options.authkey), body)
        return msgspec.convert(status, MembershipStatus)

    def _own_certificates(self) -> list[bytes]:
        """The certificates that the members may have for this node: uncommitted, current and archived.

        After a power cut, this node's rename may be only in the log, and the certificate under the former name."""
        name, tree, machine = self.options.name, self.store.tree, self.store.replica.machine
        path = first_start.certificate_paths(name)[0]
        moves = (each for each in machine.uncommitted_operations() if isinstance(each, Rename))
        paths = (*(each.source for each in moves if each.target == path), path, tombstone.archived(path, name))
        return [*machine.uncommitted_writes(path), *filter(None, map(tree.read, paths))][:CERTIFICATES_MAX]
