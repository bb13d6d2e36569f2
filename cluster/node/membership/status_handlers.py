"""Reports to a starting node whether it is still a member, if it presents the fingerprint of its certificate.

A node whose removal was undone gets the current corosync key if it proves that it has an earlier one. Nodes that have
the current key exchange their corosync.conf, also without quorum. No other sender receives any data.
"""

from __future__ import annotations

import hmac
import time
from dataclasses import dataclass, field

import msgspec

from cluster.control.membership_requests import Admission, MembershipQuery, MembershipStatus, PeerStanding, Removal
from cluster.control.proof import ReplayCache, check_proof, is_made_with
from cluster.corosync import names
from cluster.corosync.conf import Document
from cluster.errors import InvalidInput
from cluster.membership.keys import KEY, KEY_FORMER, KEY_OLDER, older_keys
from cluster.membership.removal import tombstone
from cluster.membership.versions import text_of
from cluster.node.access import require
from cluster.node.access.keys import Keys
from cluster.node.certificates import certificate_authority, first_start
from cluster.node.dispatch import handles
from cluster.node.membership.readmission import Readmission
from cluster.node.membership.tombstones import was_removed
from cluster.node.store.local_store import LocalStore
from cluster.replica.tree import Tree


@dataclass(frozen=True)
class MembershipStatusHandlers:
    store: LocalStore
    keys: Keys
    readmission: Readmission
    seen: ReplayCache = field(default_factory=ReplayCache)

    @handles(PeerStanding, require.no_user)
    async def status(self, request: PeerStanding) -> MembershipStatus:
        query = _read_query(request.body)
        status = self._standing(request, query)
        if status.is_final or query.configuration is None or not self.store.clustered:
            return status
        if self._is_removed(query) or not (key := self.keys.corosync()):
            return status
        check_proof(key, request.proof.reveal(), request.node_id, request.body, time.time(), self.seen)
        self.readmission.on_offer(MembershipStatus(configuration=query.configuration, version=query.version))
        return self.readmission.offer()

    def _is_removed(self, query: MembershipQuery) -> bool:
        """This node may have missed that another installation has joined under the name of a removed one."""
        stored = self.store.tree.read(tombstone.stone_path(query.node))
        if stored is None or not was_removed(self.store.tree, query.node):
            return False
        return tombstone.read(stored).fingerprint in ("", query.fingerprint)

    def _standing(self, request: PeerStanding, query: MembershipQuery) -> MembershipStatus:
        document, tree, unknown = self.store.engine_document(), self.store.tree, MembershipStatus()
        if document is None:
            return unknown
        certificate = tree.read(first_start.certificate_paths(query.node)[0])
        known = certificate is not None and certificate_authority.fingerprint(certificate) == query.fingerprint
        listed = document.node(query.node)
        stored = tree.read(tombstone.stone_path(query.node))
        stone = tombstone.read(stored) if stored is not None else None
        retired = (stone.retired if listed else stone.earlier).get(request.node_id) if stone else None
        if stone and retired is not None and hmac.compare_digest(retired, query.fingerprint):
            return MembershipStatus(removed=Removal(stone.time_s, stone.user))  # final, so no quorum is needed
        if not self.store.replica.writable:
            return unknown
        is_about_sender = stone is not None and hmac.compare_digest(stone.fingerprint, query.fingerprint)
        # The record of an undone removal stays after the node's return, and after it has renewed its certificate.
        if stone is None or not (is_about_sender if stone.reinstated else was_removed(tree, query.node)):
            if listed is None or listed.node_id != request.node_id or not known:
                return unknown
            key = self.keys.corosync()
            check_proof(key, request.proof.reveal(), request.node_id, request.body, time.time(), self.seen)
            return _admission(document, key)
        if not is_about_sender or stone.node_id != request.node_id:
            return unknown
        if listed is None:
            return MembershipStatus(removed=Removal(stone.time_s, stone.user))
        if not stone.reinstated or not known:
            return unknown
        _check_knew_a_key(tree, self.keys.corosync(), request, self.seen)
        return _admission(document, tree.read(KEY) or self.keys.corosync())


def _admission(document: Document, key: bytes) -> MembershipStatus:
    """Uses the configuration in effect, because the committed file may be damaged."""
    return MembershipStatus(admission=Admission(text_of(document), key.decode("latin-1")))


def _check_knew_a_key(tree: Tree, current: bytes, request: PeerStanding, seen: ReplayCache) -> None:
    """Accepts the current key and earlier ones: a removal may be undone before the rotation, and a node may have missed
    several rotations. Raises Unauthenticated, Busy."""
    proof, now_s = request.proof.reveal(), time.time()
    former = tree.read(KEY_FORMER)
    for key in (*([former] if former is not None else []), *older_keys(tree.read(KEY_OLDER))):
        if is_made_with(key, proof, request.node_id, request.body):
            current = key
    check_proof(current, proof, request.node_id, request.body, now_s, seen)


def _read_query(body: bytes) -> MembershipQuery:
    try:
        query = msgspec.json.decode(body, type=MembershipQuery)
    except msgspec.DecodeError as error:
        raise InvalidInput("The membership query is malformed.") from error
    names.node_name(query.node)
    return query
