"""Says to a machine that comes up whether it still is a member: only to who shows the certificate the node had.

What is told is no secret of the cluster's. A machine whose removal was taken back is given the key of now, when it
proves to hold the one it knew. A node that corosync.conf left out for a while and lists again gets the configuration,
when it proves to hold the key of now. Nobody else learns more than that it is not known.
"""

from __future__ import annotations

import contextlib
import hmac
import time
from typing import TYPE_CHECKING, Any

import msgspec

from cluster.control.conversation import Handler
from cluster.control.membership_requests import PeerStanding
from cluster.control.proof import ReplayCache, check_proof
from cluster.control.request import Request
from cluster.corosync import names
from cluster.corosync.conf import Document
from cluster.errors import InvalidInput, Unauthenticated
from cluster.formats.text import read_text
from cluster.membership.removal import tombstone
from cluster.node.certificates import certificate_authority, first_start
from cluster.node.membership.tombstones import was_removed
from cluster.replica.tree import Tree

if TYPE_CHECKING:
    from cluster.node.parts import Parts


class Asked(msgspec.Struct):
    node: str
    fingerprint: str


def handlers(node: Parts) -> dict[type[Request], Handler]:
    seen = ReplayCache()

    async def standing(request: PeerStanding) -> Any:
        asked = _asked(request.body)
        document, tree = node.document(), node.local_store.tree
        stored = tree.read(tombstone.stone_path(asked.node))
        unknown = {"removed": None, "admission": None}
        if document is None or not node.local_store.replica.writable:
            return unknown
        shown = tree.read(first_start.certificate_paths(asked.node)[0])
        known = shown is not None and certificate_authority.fingerprint(shown) == asked.fingerprint
        listed = document.node(asked.node)
        stone = tombstone.read(stored) if stored is not None else None
        if stone is None or not (stone.reinstated or was_removed(tree, asked.node)):
            if listed is None or listed.node_id != request.node_id or not known:
                return unknown
            check_proof(node.keys.corosync(), request.proof.reveal(), request.node_id, request.body, time.time(), seen)
            return unknown | {"admission": _admission(document, node.keys.corosync())}
        if not hmac.compare_digest(stone.fingerprint, asked.fingerprint) or stone.node_id != request.node_id:
            return unknown
        if listed is None:
            return unknown | {"removed": {"time_s": stone.time_s, "user": stone.user}}
        if not stone.reinstated or not known:
            return unknown
        _check_knew_a_key(tree, node.keys.corosync(), request, seen)
        return unknown | {"admission": _admission(document, tree.read(tombstone.KEY) or node.keys.corosync())}

    return {PeerStanding: standing}


def _admission(document: Document, key: bytes) -> dict[str, str]:
    """With the configuration that holds: the committed file may be damaged."""
    return {"corosync_conf": read_text(document.source).text, "corosync_authkey": key.decode("latin-1")}


def _check_knew_a_key(tree: Tree, present: bytes, request: PeerStanding, seen: ReplayCache) -> None:
    """That of now or one before: it is not changed yet when a removal is taken back at once, and was changed more than
    once for a machine that was off through several. Raises Unauthenticated, Busy."""
    proved, now_s = request.proof.reveal(), time.time()
    former = tree.read(tombstone.KEY_FORMER)
    for key in (*([former] if former is not None else []), *tombstone.older_keys(tree.read(tombstone.KEY_OLDER))):
        with contextlib.suppress(Unauthenticated):
            check_proof(key, proved, request.node_id, request.body, now_s, seen)
            return
    check_proof(present, proved, request.node_id, request.body, now_s, seen)


def _asked(body: bytes) -> Asked:
    try:
        asked = msgspec.json.decode(body, type=Asked)
    except msgspec.DecodeError as error:
        raise InvalidInput("The question of a node whether it is a member is malformed.") from error
    names.node_name(asked.node)
    return asked
