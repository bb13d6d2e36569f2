"""The one way for a node to return: it compares its corosync.conf and key with the members', and adopts what is newer.

It does so before it starts corosync, and for as long as it is read-only. Each query also offers the sender's file, and
the members contact a missing node, which may know none of them. A node that was removed learns that the same way."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Collection

import msgspec

from cluster import codec
from cluster.control.membership_requests import Admission, MembershipStatus, Removal
from cluster.corosync.conf import Document
from cluster.errors import QuireError, Unavailable
from cluster.membership import versions
from cluster.membership.links import trial
from cluster.membership.workflow.journal import read_record, replace_durably
from cluster.message import Message, joined, listed
from cluster.node.access.keys import corosync_key
from cluster.node.engine.corosync_files import replace_configuration, replace_key
from cluster.node.host.interfaces import local_addresses
from cluster.node.membership.member_queries import MemberQueries, Responses
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION

FIRST_LOOK_S, LATER_S = 3.0, 5.0
POLL_S = 3.0
OFFER_EVERY = 4  # polls between two offers to the missing nodes
NAMED_MAX, OFFERS_MAX = 4, 64

log = logging.getLogger(__name__)


class RemovalNotice(msgspec.Struct, frozen=True):
    """A member's report that this node was removed. It is kept on disk, and applies while the store has this UUID."""

    uuid: str
    cluster: str
    time_s: int
    user: str
    by: str


class Readmission:
    def __init__(self, options: Options, local_store: LocalStore, busy: Callable[[], bool]) -> None:
        self._options, self._local_store, self._busy = options, local_store, busy
        self._queries = MemberQueries(options, local_store)
        self._path = options.state_dir / "removed.json"
        self._notice = read_record(self._path, RemovalNotice, "this node's removal")
        self.admitted = False  # readmitted, but the local store does not show that yet
        self._in_doubt = False  # read-only at the last poll
        self._polls = 0
        self._doubted: Admission | None = None  # the latest one, if it was older than this node's store
        self.adopted = b""  # the corosync.conf that was last taken from a member
        self.written = b""  # the one that was last installed, from any source
        self.offered: Document | None = None  # the members' newest committed file, while this node is read-only
        self._responses = Responses()
        self._offers: deque[MembershipStatus] = deque(maxlen=OFFERS_MAX)
        self._installing = asyncio.Lock()

    @property
    def refusal(self) -> str:
        """A warning if this node is read-only, and running members have other keys or an unknown certificate."""
        found = self._responses
        if found.statuses or not self._local_store.is_open or self._local_store.replica.writable:
            return ""
        if found.other_keys:
            return Message(
                "This node reaches {names}, but their cluster keys differ. One side has started from an earlier copy "
                "of its disk, or was removed.",
                names=listed(sorted(found.other_keys), NAMED_MAX),
            )
        if not found.strangers:
            return ""
        nodes = ", ".join(f"{name} at {address}" for name, address in sorted(found.strangers.items()))
        rotated = Message(
            "This also happens if the keys were rotated, and this node was removed, replaced or started from an "
            "earlier copy of its disk."
        )
        unknown = Message(
            "An unknown certificate is presented by {nodes}: the node has separated from the cluster or was "
            "reinstalled. Remove it once the cluster has quorum, or leave the cluster with this node too.",
            nodes=nodes,
        )
        return joined([unknown, rotated])

    @property
    def notice(self) -> RemovalNotice | None:
        if not self._local_store.is_open or not self._local_store.clustered or self._notice is None:
            return None
        return self._notice if self._notice.uuid == self._local_store.replica.uuid else None

    def forget(self) -> None:
        """Called when the node joins or is readmitted."""
        self._path.unlink(missing_ok=True)
        self._notice = None

    def offer(self) -> MembershipStatus:
        """After a power cut, the last commit may be in the host's file and in the log, but not in the tree yet.

        The fallback of a link change is committed content too. A node that took only its version would never revert."""
        store = self._local_store
        local, committed = store.own_copy(), store.engine_document()
        pending = store.replica.machine.uncommitted_writes(CONFIGURATION)
        if local is not None and (local.source in pending or trial.is_fallback(store.tree, local)):
            committed = local
        text = versions.text_of(committed) if committed is not None else ""
        return MembershipStatus(configuration=text, version=local.config_version if local is not None else 0)

    def on_offer(self, offer: MembershipStatus) -> None:
        """From a node that has the cluster's key. It is considered at the next poll."""
        if self._in_doubt:
            self._offers.append(offer)

    def on_version(self, version: int) -> None:
        """From a link report, which also arrives when this node knows no current address of any web server."""
        self.on_offer(MembershipStatus(version=version))

    async def member_with_quorum(self) -> str:
        """The name of one that responds now, or ""."""
        return (await self._query((), LATER_S)).with_quorum

    def is_usable(self, document: Document) -> bool:
        node_id = self._local_store.node_id()
        if self._options.engine != "corosync":  # every loopback address exists
            return versions.entry_of(document, node_id) is not None
        return versions.is_usable(document, node_id, local_addresses())

    async def first_look(self) -> None:
        """Runs before corosync is started."""
        if self._local_store.clustered:
            await self._look(FIRST_LOOK_S)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            await self.look_again()

    async def look_again(self) -> None:
        """Queries only if the store was read-only twice in a row, because every membership change pauses it briefly."""
        store, self._polls = self._local_store, self._polls + 1
        self.admitted = self.admitted and self._is_out()
        is_member = store.is_open and store.clustered and not self._busy()
        was_in_doubt, self._in_doubt = self._in_doubt, is_member and not store.replica.writable
        if not self._in_doubt:
            self._responses, self.offered = Responses(), None
            self._offers.clear()
        if (is_member and self.notice is not None) or (was_in_doubt and self._in_doubt):
            await self._look(LATER_S)
        elif is_member and not self._in_doubt and self._polls % OFFER_EVERY == 0:
            present = store.replica.members
            if store.node_id() == min(present):
                await self._query(present, LATER_S)

    async def _query(self, skipped: Collection[int], deadline_s: float) -> Responses:
        documents = filter(None, (self._local_store.document(), self._local_store.own_copy()))
        return await self._queries.query(documents, skipped, self.offer(), deadline_s)

    async def _look(self, deadline_s: float) -> None:
        """Failures are logged, and retried at the next poll."""
        replica = self._local_store.replica
        try:
            self._responses = await self._query((), deadline_s)
            if self._local_store.replica is replica and not self._busy():
                await self._apply(self._responses)
        except (QuireError, OSError) as error:
            log.warning("Could not compare this node's configuration with the members': %s", error)

    async def _apply(self, responses: Responses) -> None:
        offers = [*self._offers, *responses.statuses.values()]
        self._offers.clear()
        for name, status in responses.statuses.items():
            if status.removed is not None:
                self._save_notice(name, status.removed)
                return
            if status.admission is not None:
                await self.readmit(status.admission)
                return
        if self._local_store.replica.writable or self.notice is not None:
            return
        files = [file for each in offers if (file := versions.parse_or_none(each.configuration))]
        self.offered = versions.newest(self.offered, *files)
        committed, version = (
            versions.newest(*filter(self.is_usable, files)),
            max((x.version for x in offers), default=0),
        )
        if wanted := versions.following_peers(committed, version, self._local_store.own_copy()):
            await self.install(wanted)

    def _is_out(self) -> bool:
        """Whether the local store shows that this node was removed."""
        store = self._local_store
        return store.is_open and store.document() is not None and not store.is_listed

    def _save_notice(self, by: str, removal: Removal) -> None:
        if self.notice is not None:
            return
        log.warning("%s reports that this node was removed from the cluster.", by)
        document = self._local_store.document()
        name = document.cluster_name if document is not None else ""
        self._notice = RemovalNotice(self._local_store.replica.uuid, name, removal.time_s, removal.user, by)
        replace_durably(self._path, codec.to_json(self._notice))

    async def readmit(self, admission: Admission) -> None:
        """Adopts what a member with quorum has."""
        key, committed = admission.corosync_authkey.encode("latin-1"), versions.parse_or_none(admission.corosync_conf)
        own, doubted = self._local_store.document(), self._doubted
        self._doubted = admission if own and committed and committed.config_version < own.config_version else None
        self.offered = versions.newest(self.offered, committed)
        if self._doubted not in (None, doubted):
            return  # a member that has hung takes a moment to notice that it is outdated, so ask again
        has_other_key = key != corosync_key(self._options.authkey)
        local = self._local_store.own_copy()
        wanted = versions.following_quorum(committed, local) if committed is not None else None
        if wanted is not None and local is not None and self.is_usable(local) and not self.is_usable(wanted):
            wanted = None  # the members may be about to commit the same repair
        if not (has_other_key or wanted or self.notice is not None or (self._is_out() and not self.admitted)):
            return
        if has_other_key:
            replace_key(self._options.authkey, key)
        self.forget()
        self.admitted = self._is_out()
        log.warning("This node was readmitted with the cluster's current configuration.")
        await self.adopt(wanted)

    async def adopt(self, document: Document | None) -> None:
        """`install` for a member's file, which gives way to a commit with the same version."""
        await self.install(document)
        if document is not None:
            self.adopted = versions.text_of(document).encode()

    async def install(self, document: Document | None) -> None:
        """Replaces this host's corosync.conf, if one is given, and restarts corosync. Raises Unavailable."""
        async with self._installing:
            if document is not None:
                await self._write(document)
                log.warning("Restarting corosync with version %d of corosync.conf.", document.config_version)
            await self._local_store.restart_engine()

    async def _write(self, document: Document) -> None:
        path, committed = self._options.configuration, self._local_store.tree.read(CONFIGURATION)
        self.written = versions.text_of(document).encode()
        try:
            unedited = self.adopted if path.exists() and path.read_bytes() == self.adopted else committed
            replace_configuration(path, self.written, unedited)
        except OSError as error:
            await self._local_store.stop_if_failed()  # corosync would keep nodes that it does not know out of the ring
            raise Unavailable(f"{path} cannot be written: {error.strerror}.") from None
