"""Queries the other members whether this node still belongs to the cluster.

A node that was removed while it was offline detects that before it starts corosync, and a node whose removal was undone
is readmitted. Members are authenticated by their certificates in the local store. `status_handlers.py` responds."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

import msgspec

from cluster import codec
from cluster.control import peer
from cluster.control.membership_requests import Admission, MembershipStatus
from cluster.control.proof import proof
from cluster.corosync.conf import Document, parse
from cluster.errors import FingerprintMismatch, QuireError
from cluster.membership.removal import tombstone
from cluster.membership.workflow.journal import read_record, replace_durably
from cluster.message import Message, joined
from cluster.node.certificates import certificate_authority, custom, first_start
from cluster.node.engine.corosync_files import write_durably
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

FIRST_LOOK_S, LATER_S = 3.0, 5.0
POLL_S = 5.0
CERTIFICATES_MAX = 3

log = logging.getLogger(__name__)


class RemovalNotice(msgspec.Struct, frozen=True):
    """A member's report that this node was removed. It is kept on disk, and applies while the store has this UUID."""

    uuid: str
    cluster: str
    time_s: int
    user: str
    by: str


class Readmission:
    def __init__(self, options: Options, local_store: LocalStore, document: Callable[[], Document | None]) -> None:
        self._options, self._local_store, self._document = options, local_store, document
        self._path = options.state_dir / "removed.json"
        self._notice = read_record(self._path, RemovalNotice, "this node's removal")
        self.admitted = False  # readmitted, but the local store does not show that yet
        self._in_doubt = False  # read-only at the last poll
        self._strangers: dict[str, str] = {}  # the addresses at which another certificate was presented

    @property
    def strangers(self) -> str:
        """A warning if an unknown certificate is presented at a member's address while this node is read-only."""
        if not self._strangers or not self._local_store.is_open or self._local_store.replica.writable:
            return ""
        nodes = ", ".join(f"{name} at {address}" for name, address in sorted(self._strangers.items()))
        rotated = Message("This also happens if this node was removed or replaced, and the keys were then rotated.")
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

    async def first_look(self) -> None:
        """Runs before corosync is started."""
        if self._local_store.clustered and not self._local_store.replica.blank:
            await self._look(FIRST_LOOK_S)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            await self.look_again()

    async def look_again(self) -> None:
        """Queries only if the store was read-only twice in a row, because every membership change pauses it briefly."""
        local_store = self._local_store
        self.admitted = self.admitted and self._is_out()
        member = local_store.is_open and local_store.clustered and not local_store.replica.blank
        in_doubt, self._in_doubt = self._in_doubt, member and not local_store.replica.writable
        if not self._in_doubt:
            self._strangers = {}
        if (member and self.notice is not None) or (in_doubt and self._in_doubt):
            await self._look(LATER_S)

    async def _look(self, deadline_s: float) -> None:
        """Failures are logged, and retried at the next poll."""
        try:
            await self._query_members(deadline_s)
        except (QuireError, OSError) as error:
            log.warning("Could not check whether this node is still a member: %s", error)

    async def _query_members(self, deadline_s: float) -> None:
        own = self._own_certificates()
        strangers: dict[str, str] = {}
        queries = [asyncio.create_task(self._ask(*one, own, deadline_s, strangers)) for one in self._members()]
        try:
            for answer in asyncio.as_completed(queries):
                status = await answer
                if status is not None:
                    strangers.clear()  # a member responded; a stale store may have outdated certificates
                    await self._apply(*status)
                    return
        finally:
            self._strangers = strangers
            for task in queries:
                task.cancel()

    def _members(self) -> list[tuple[str, str, str]]:
        """The name, address and fingerprint of the other nodes, with one entry for each address."""
        document, found = self._document(), []
        for node in document.nodes() if document is not None else ():
            certificate = self._local_store.tree.read(first_start.certificate_paths(node.name)[0])
            if node.name == self._options.name or certificate is None:
                continue
            try:
                given = custom.given(self._local_store.tree, node.name)
                addresses = certificate_authority.addresses(certificate)
                known = certificate_authority.fingerprint(given[0] if given else certificate)
            except ValueError:
                log.info("The certificate of %s in this node's store is invalid; skipping the node.", node.name)
                continue
            # The web server's address need not be a link address.
            at = dict.fromkeys([*addresses, *(link.address for link in node.links)])
            found += [(node.name, address, known) for address in at]
        return found

    async def _ask(
        self, name: str, address: str, fingerprint: str, own: list[bytes], deadline_s: float, strangers: dict[str, str]
    ) -> tuple[str, MembershipStatus] | None:
        try:
            for certificate in own:
                status = await self._ask_as(certificate, address, fingerprint, deadline_s)
                if status != MembershipStatus():
                    return name, status
            return None
        except FingerprintMismatch:
            strangers[name] = address
            return None
        except (QuireError, OSError, TimeoutError, ValueError) as error:  # ValueError: malformed data
            log.debug("%s did not report whether this node is a member: %s", name, error)
            return None

    async def _ask_as(self, own: bytes, address: str, fingerprint: str, deadline_s: float) -> MembershipStatus:
        number = self._local_store.replica.node_id
        key = self._options.authkey.read_bytes() if self._options.authkey.exists() else b""
        body = codec.to_json({"node": self._options.name, "fingerprint": certificate_authority.fingerprint(own)})
        signed = proof(key, number, time.time(), body)
        status = await peer.standing(address, self._options.port, fingerprint, number, signed, body, deadline_s)
        return msgspec.convert(status, MembershipStatus)

    def _own_certificates(self) -> list[bytes]:
        """The certificates that the members may have for this node: uncommitted, current and archived."""
        path, local_store = first_start.certificate_paths(self._options.name)[0], self._local_store
        kept = (local_store.tree.read(path), local_store.tree.read(tombstone.archived(path, self._options.name)))
        found = [*local_store.replica.machine.uncommitted_writes(path), *(one for one in kept if one is not None)]
        return found[:CERTIFICATES_MAX]

    async def _apply(self, by: str, status: MembershipStatus) -> None:
        document = self._document()
        if status.removed is not None:
            name = document.cluster_name if document is not None else ""
            notice = RemovalNotice(self._local_store.replica.uuid, name, status.removed.time_s, status.removed.user, by)
            self._save(notice)
        elif status.admission is not None and not self.admitted:
            other = self._is_listed_elsewhere(status.admission.corosync_conf) or self._has_another_key(status.admission)
            if other or self.notice is not None or self._is_out():
                await self._readmit(status.admission)

    def _is_out(self) -> bool:
        """Whether the local store shows that this node was removed."""
        return self._local_store.is_open and self._document() is not None and not self._local_store.is_listed

    def _is_listed_elsewhere(self, configuration: str) -> bool:
        """Whether the cluster has other link addresses for this node than the local corosync.conf."""
        path = self._options.configuration
        here = parse(path.read_bytes()).node(self._options.name) if path.exists() else None
        listed = parse(configuration).node(self._options.name)
        return here is not None and listed is not None and here.links != listed.links

    def _has_another_key(self, admission: Admission) -> bool:
        """The key was rotated while this node was offline."""
        path = self._options.authkey
        return path.exists() and path.read_bytes() != admission.corosync_authkey.encode("latin-1")

    def _save(self, notice: RemovalNotice) -> None:
        if self.notice is None:
            log.warning("%s reports that this node was removed from the cluster.", notice.by)
        self._notice = notice
        replace_durably(self._path, codec.to_json(notice))

    async def _readmit(self, admission: Admission) -> None:
        """Installs the current key and configuration, and restarts corosync."""
        write_durably(self._options.authkey, admission.corosync_authkey.encode("latin-1"), 0o400)
        write_durably(self._options.configuration, admission.corosync_conf.encode(), 0o644)
        self.forget()
        self.admitted = self._is_out()
        log.warning("This node was readmitted with the cluster's current configuration.")
        if not self._local_store.connection.idle:  # a running corosync has read the previous file
            await self._local_store.connection.disconnect(stop_service=True)
        self._local_store.connection.connect_in_background()
