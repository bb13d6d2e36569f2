"""The daemon's implementation of `Host`. `cluster/membership/host.py` documents the methods."""

from __future__ import annotations

import asyncio
import secrets
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from cluster.alerts import settings as alert_settings
from cluster.availability import store_copies
from cluster.ceph import config as ceph_config
from cluster.corosync import conf as corosync_conf
from cluster.corosync.names import is_literal
from cluster.deadline import time_limit
from cluster.engine.base import EngineStatus
from cluster.errors import Conflict, InvalidInput, NoQuorum, StoreRefusal
from cluster.first_boot import custom, record
from cluster.formats.addresses import resolved
from cluster.health.releases import DECLARES_DEPARTING_GONE, is_before
from cluster.membership.configuration import CHANGED_MEANWHILE
from cluster.membership.host import StoredFile
from cluster.membership.keys import KEY_BYTES
from cluster.membership.links import trial
from cluster.membership.removal import tombstone
from cluster.membership.removal.retired import tombstones
from cluster.membership.tree_change import NOTHING, TreeChange
from cluster.message import Message
from cluster.model import Node, StoreState
from cluster.node.access.tickets import FormerKeys, TicketKeys
from cluster.node.certificates import first_start
from cluster.node.engine.backend import Backend
from cluster.node.engine.connection import GROUPS
from cluster.node.engine.corosync_files import LocalFiles
from cluster.node.engine.reloading import is_lagging, reload_members
from cluster.node.host.interfaces import local_networks, own_loopback
from cluster.node.membership.reachability import answering, serving_certificate
from cluster.node.membership.readmission import Readmission
from cluster.node.options import Options
from cluster.node.polling import until
from cluster.node.status.board import Board
from cluster.node.status.cluster_state import store_state
from cluster.node.store.applied import applied_everywhere
from cluster.node.store.default_layout import missing_folders
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import operations_for, writes
from cluster.replica.electorate import is_majority
from cluster.replica.events import DeclaredLost
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import AnyOperation, Expect, Write, digest_of
from cluster.replica.phases import UNAVAILABLE
from cluster.storage import definition
from cluster.storage.ceph import lockout
from cluster.store.foreign_files import files_in
from cluster.store_files.ceph_files import kept_by_survivor

BACKUPS_MAX = 10
RESOLVE_TIMEOUT_S = 5.0
VOTE_GONE_TIMEOUT_S = 10.0
RELOAD_DUE_S = 10.0  # `departures.py` waits nine seconds at most


class NodeHost:
    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        backend: Backend,
        former: FormerKeys,
        ticket_keys: Callable[[], TicketKeys],
        renew_certificate: Callable[[], str],
        cluster_log: Callable[[str], None],
        readmission: Readmission,
        running_machines: Callable[[], frozenset[int]],
    ) -> None:
        self.name, self.engine_name, self.address = options.name, options.engine, options.address
        self._options, self._local_store, self._board, self._backend = options, local_store, board, backend
        self._former, self._ticket_keys = former, ticket_keys
        self._renew_certificate, self._cluster_log = renew_certificate, cluster_log
        self._readmission, self._running_machines = readmission, running_machines
        self._files = LocalFiles(options.configuration_dir, options.state_dir / "aside")

    async def local_addresses(self) -> Mapping[str, str]:
        if self.engine_name == "loopback":
            return {self.address: own_loopback(self.address).with_prefixlen}
        return local_networks()

    async def resolve(self, host_name: str) -> tuple[str, ...]:
        if is_literal(host_name):
            return (host_name,)
        if host_name == self.name:
            return (self.address,)
        loop = asyncio.get_running_loop()
        try:
            async with time_limit(RESOLVE_TIMEOUT_S):
                found = await loop.getaddrinfo(host_name, None, type=socket.SOCK_STREAM)
        except (OSError, TimeoutError, UnicodeError):
            return ()
        return resolved(found)

    async def configured_cluster(self) -> str:
        document = self._local_store.document()
        return document.cluster_name if document is not None else "?" if self._local_store.configuration_fault else ""

    async def engine_status(self) -> EngineStatus:
        if self._local_store.clustered:
            return await self._local_store.connection.engine.status()
        return EngineStatus(running=self._backend.running_pid() is not None)

    async def store_state(self) -> StoreState:
        return store_state(self._local_store.replica, self._local_store.document(), self._board)

    async def reported_removed(self) -> bool:
        return self._readmission.notice is not None

    async def online_nodes(self) -> frozenset[str]:
        return frozenset({self.name, *(one.name for one in self._voters() if one.node_id in self._board.members)})

    def _voters(self) -> tuple[Node, ...]:
        return (*self._local_store.nodes(), *self._local_store.departing())

    async def answering_nodes(self) -> Mapping[str, tuple[str, ...]]:
        online = await self.online_nodes()
        absent = [node for node in self._voters() if node.name not in online]
        return await answering(absent, self._board, self._options, self._local_store.tree)

    async def addresses_with_certificate(self, node: Node) -> tuple[str, ...]:
        return await serving_certificate(node, self._board, self._options, self._local_store.tree)

    async def read_local_configuration(self) -> bytes | None:
        return _read(self._options.configuration)

    async def read_local_key(self) -> bytes | None:
        return _read(self._options.authkey)

    async def generate_key(self) -> bytes:
        return secrets.token_bytes(KEY_BYTES)

    async def check_configuration(self, conf: bytes) -> None:
        refusal = await self._backend.check(conf)
        if refusal:
            raise InvalidInput(f"corosync rejects this configuration: {refusal}")

    async def install_configuration(self, conf: bytes, key: bytes) -> None:
        self._files.install(conf, key)

    async def remove_configuration(self) -> None:
        self._files.remove()

    async def restore_configuration(self) -> None:
        self._files.restore()

    async def start_engine(self) -> None:
        await self._local_store.connection.connect()

    async def stop_engine(self) -> None:
        if self._local_store.is_open and self._local_store.clustered:
            await self._local_store.stop_engine()
        else:
            await self._backend.stop()

    async def store_read(self, path: str) -> StoredFile | None:
        data = self._local_store.tree.read(path)
        return StoredFile(data, digest_of(data)) if data is not None else None

    async def running_machines(self) -> frozenset[int]:
        return self._running_machines()

    async def store_paths(self, folder: str = "") -> tuple[str, ...]:
        tree, folders, files = self._local_store.tree, [folder], list[str]()
        for each in folders:
            for entry in tree.listing(each) or ():
                (folders if entry.is_dir else files).append(f"{each}/{entry.name}".lstrip("/"))
        return tuple(sorted(files))

    async def store_write_all(self, files: Mapping[str, bytes]) -> None:
        await self._local_store.driver.propose(writes(files), user="root@pam", door="workflow")

    async def store_is_pristine(self) -> bool:
        paths = set(await self.store_paths()) - {record.path_of(self.name), custom.path_of(self.name)}
        if self._local_store.tree.read(definition.PATH) == definition.DEFAULT_FILE:
            paths.remove(definition.PATH)
        return first_start.is_pristine(paths, self.name)

    async def cluster_uuid(self) -> str:
        return self._local_store.replica.uuid

    async def backup_store(self) -> str:
        directory = self._options.backup_dir
        directory.mkdir(parents=True, mode=0o700, exist_ok=True)
        name = f"store-{time.time_ns() // 1_000_000}.db"
        await asyncio.to_thread(self._local_store.disk.backup_to, directory / name)
        for old in sorted(directory.glob("store-*.db"))[:-BACKUPS_MAX]:
            old.unlink()
        return name

    async def found_cluster(self, uuid: str, conf: bytes) -> None:
        if self._local_store.replica.uuid == uuid:
            return
        mine = corosync_conf.parse(conf).node(self.name)
        if mine is None:
            raise InvalidInput(f"The configuration does not name this node ({self.name}).")
        await self.store_write_all({CONFIGURATION: conf})
        await self._local_store.found(uuid, mine.node_id, mine.votes)

    async def adopt_cluster(self, uuid: str) -> None:
        if self._local_store.replica.uuid == uuid and self._local_store.replica.blank:
            return
        mine = corosync_conf.parse(_read(self._options.configuration) or b"").node(self.name)
        if mine is None:
            raise InvalidInput(f"The configuration does not name this node ({self.name}).")
        self._readmission.forget()
        self._former.keep(self._ticket_keys())
        await self._local_store.adopt(uuid, mine.node_id)

    async def separate_store(self, confirmed: bool) -> None:
        if not self._local_store.is_open:
            self._local_store.open()
        if not self._local_store.clustered:
            return
        is_kept, members = kept_by_survivor(self._local_store.tree, self.name), self._member_names()
        locked_out = lockout.on_leaving(self._local_store.tree.read, self.name, members)
        await self._local_store.separate(
            lambda path: (
                first_start.is_the_clusters(path, self.name, others=confirmed) and (confirmed or not is_kept(path))
            ),
            lambda kept: (
                locked_out | store_copies.disarmed(tombstone.outdated_files(kept, self.name, members), self.name)
            ),
        )
        self._former.drop()
        tree = self._local_store.tree
        files = first_start.shared_files(tree)
        files.update(first_start.node_files(tree, self.name, self.address, time.time(), renew=True, pending=files))
        if alerts := tree.read(alert_settings.PATH):
            files[alert_settings.PATH] = alert_settings.with_disabled_heartbeats(alerts)
        # If the store still lists this node, any archive is from an earlier departure.
        archived = () if self.name in members else await self.store_paths()
        await self.store_clean(restored := tombstone.own_again(archived, self.name))
        paths = (path for _, path in restored.moved if path not in files)
        stale = [path for path in paths if first_start.is_the_clusters(path, self.name, others=False)]
        # In a new cluster, a replacement would count as unfinished, because the successor is not listed.
        stale += [tombstone.stone_path(each.name) for each in await tombstones(self) if each.is_retired]
        if stale:
            await self.store_clean(TreeChange(removed=tuple(stale)))
        await self.store_write_all(files)
        self._renew_certificate()

    def _member_names(self) -> list[str]:
        return [each.name for each in self._local_store.nodes()]

    async def _undo_join(self, backup: Path) -> None:
        """The cluster keeps the imported guests. A survivor of a lost cluster had the same Ceph before it joined."""
        files = lockout.on_leaving(self._local_store.tree.read, self.name, self._member_names())
        fsid = ceph_config.setting(self._local_store.tree, "fsid")
        storages = self._local_store.tree.read(definition.PATH)
        await self._local_store.restore(backup)
        tree = self._local_store.tree
        files = files if fsid and ceph_config.setting(tree, "fsid") == fsid else {}
        files |= store_copies.inherited_sharing(tree.read(definition.PATH) or b"", storages)
        restored = files_in(tree) | files
        files |= store_copies.disarmed(restored, self.name) | store_copies.without_operations(restored)[0]
        if files and not self._local_store.clustered:
            await self.store_write_all(files)

    async def restore_store(self, backup: str, *, keep: bool = False) -> None:
        path = self._options.backup_dir / backup
        if not path.exists():
            return
        await (self._undo_join(path) if keep else self._local_store.restore(path))
        self._former.drop()
        if not keep:
            path.unlink()
        elif self._local_store.tree.find(first_start.certificate_paths(self.name)[0]) is not None:
            self._renew_certificate()

    async def write_configuration(self, conf: bytes, expected_digest: str, withdrawn: str = "") -> None:
        """`withdrawn` needs no special case: a node that never completed its join has no vote in the store yet."""
        await self.commit((Expect(CONFIGURATION, expected_digest), Write(CONFIGURATION, conf)))
        await self.activate_configuration()

    async def commit(self, operations: Sequence[AnyOperation], *, is_link_change: bool = False) -> None:
        if not is_link_change and any(isinstance(each, Write) and each.path == CONFIGURATION for each in operations):
            operations = [trial.exclusion(self._local_store.tree), *operations]
        try:
            await self._local_store.driver.propose(operations, user="root@pam", door="workflow")
        except StoreRefusal as refusal:
            raise Conflict(CHANGED_MEANWHILE) from refusal

    async def store_clean(self, tree_change: TreeChange) -> None:
        await self.commit(operations_for(tree_change, self._local_store.tree))

    async def commit_removal(
        self, conf: bytes, expected_digest: str, node_id: int, tree_change: TreeChange = NOTHING
    ) -> None:
        changed = (Expect(CONFIGURATION, expected_digest), Write(CONFIGURATION, conf))
        await self._until_engine_is_current()
        await self._check_rest_can_write(node_id)
        await self.commit([*changed, *operations_for(tree_change, self._local_store.tree)])
        timeout_message = "The removal is written, but the removed node's vote still counts in the store."
        await until(lambda: self._vote_is_gone(node_id), VOTE_GONE_TIMEOUT_S, timeout_message)
        await applied_everywhere(self._local_store.driver)

    async def _until_engine_is_current(self) -> None:
        """A reload that is due for an earlier removal would read this one's file, and cut the node off too soon."""
        end_s = time.monotonic() + RELOAD_DUE_S
        while await is_lagging(self._local_store) and time.monotonic() < end_s:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def _check_rest_can_write(self, node_id: int) -> None:
        """A node with a failing disk is online until it has to write. Without it, the vote could not be dropped."""
        replica = self._local_store.replica
        index = replica.machine.log.commit.index
        await applied_everywhere(self._local_store.driver)
        rest = {each: votes for each, votes in replica.machine.electorate.items() if each != node_id}
        writing = [each for each, acked in replica.view.acked.items() if acked > index]
        if rest and replica.phase not in UNAVAILABLE and not is_majority(rest, writing):
            raise NoQuorum(Message("Too few of the remaining nodes can write. Check their disks and links."))

    def _vote_is_gone(self, node_id: int) -> bool:
        replica = self._local_store.replica
        return replica.writable and all(node_id not in one.votes for one in replica.machine.electorates())

    async def departing_names(self) -> tuple[str, ...]:
        return tuple(node.name for node in self._local_store.departing())

    async def departing(self, name: str) -> corosync_conf.Document | None:
        node = next((each for each in self._local_store.departing() if each.name == name), None)
        if node is None or (document := self._local_store.engine_document()) is None:
            return None
        return document if document.node(name) else corosync_conf.add_node(document, node)

    async def may_go_on_without(self, node_id: int) -> bool:
        return self._local_store.replica.can_continue_without(node_id)

    async def members_before(self, release: str) -> tuple[str, ...]:
        online = [node for node in self._voters() if node.node_id in self._board.members]
        announcements = {node.name: self._board.card(node.node_id).announcement for node in online}
        return tuple(name for name, one in announcements.items() if one is not None and is_before(one.version, release))

    async def declare_gone(self, node_id: int) -> None:
        is_pending = node_id not in self._local_store.replica.machine.electorates()[-1].votes
        if is_pending and (older := await self.members_before(DECLARES_DEPARTING_GONE)):
            raise Conflict(Message("Upgrade Quire on {names} first.", names=", ".join(older)))
        self._local_store.driver.feed(DeclaredLost(node_id))
        timeout_message = "The node is declared gone, but the other nodes have not confirmed that yet. Try again."
        await until(lambda: self._vote_is_gone(node_id), VOTE_GONE_TIMEOUT_S, timeout_message)

    async def end_member(self, node_id: int) -> bool:
        return await self._backend.end_member(node_id)

    async def leave_groups(self) -> None:
        for group in GROUPS:
            await self._local_store.connection.engine.leave(group)

    async def activate_configuration(self) -> None:
        await reload_members(self._local_store)

    async def refresh_certificate(self) -> str:
        files = first_start.node_files(self._local_store.tree, self.name, self.address, time.time(), renew=True)
        operations = [*writes(files), *missing_folders(self._local_store.tree, self.name)]
        await self._local_store.driver.propose(operations, user="root@pam", door="workflow")
        return self._renew_certificate()

    async def cluster_log(self, sentence: str) -> None:
        self._cluster_log(sentence)

    async def settle(self) -> None:
        self._files.discard_backup()
        self._former.open()


def _read(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None
