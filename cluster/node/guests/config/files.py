"""Guest config files in the store: lookup by ID, and changes with optimistic locking."""

from __future__ import annotations

import errno
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import partial
from itertools import compress, repeat
from operator import contains
from typing import TypeVar

from cluster.availability import status, store_copies
from cluster.conflicts import CONTENDED, SHARED_PAUSE_S, SHARED_TRIES, read_modify_write
from cluster.errors import Changed, Conflict, NotFound, StoreRefusal
from cluster.formats.text import read_text
from cluster.guests import adoption, cloud_init, creation
from cluster.guests.config import CODE_PAGE, GuestConfig, Values, parse, render
from cluster.guests.identifiers import Identifiers, allowed
from cluster.guests.keys import Kind
from cluster.guests.tags import TagStyle, read_style
from cluster.membership import roles
from cluster.message import Message
from cluster.network.sdn.address_book import Cause
from cluster.node.guests.config import trash
from cluster.node.guests.config.address_changes import ANY, FULL, NOTHING, AddressChanges
from cluster.node.guests.config.address_changes import Store as Store
from cluster.node.guests.config.forced_deletions import ForcedDeletions
from cluster.node.guests.config.index import GuestIndex
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Rename, Write, digest_of
from cluster.replica.tree import Tree
from cluster.replication import orphans
from cluster.storage import definition
from cluster.store_files import guest_lifecycle
from cluster.store_files.catalog import GUEST_SECRETS
from cluster.store_files.guest_lifecycle import Change

T = TypeVar("T")
KINDS = {kind.value: kind for kind in Kind}
OPTIONS = "datacenter.cfg"
TEMPORARY = "acceptance-test/guests"  # has a file for each VM that the acceptance test has yet to delete


@dataclass(frozen=True, slots=True)
class Found:
    """A guest's current config file. `digest` may be shown to clients, and `file_digest` must not be."""

    guest_id: int
    node: str
    kind: Kind
    path: str
    config: GuestConfig
    digest: str
    file_digest: str


class GuestFiles:
    def __init__(self, node: str, store: Store) -> None:
        self._node, self._store = node, store
        self.addresses = AddressChanges(store)
        self.forced = ForcedDeletions(store)
        self._listed: dict[int, tuple[bytes, Values]] = {}
        self._ids = self.index(self._place)
        self._own_ids = self.index(lambda guest_id: self.is_here(guest_id) or None)
        self._texts = self.index(lambda guest_id: searchable(self._read(guest_id)[3]))
        self._adopted = {kind: self.index(partial(self._adopted_as, kind)) for kind in Kind}

    @property
    def node(self) -> str:
        return self._node

    def cached(self, compute: Callable[[], T]) -> Callable[[], T]:
        """Wrap `compute` so that it runs again only after the store has changed. For guest configs, use `index`."""
        last: tuple[Tree, int, T] | None = None

        def current() -> T:
            nonlocal last
            tree = self._store.tree
            if last is None or last[0] is not tree or last[1] != tree.version:
                last = (tree, tree.version, compute())
            return last[2]

        return current

    def index(self, compute: Callable[[int], T | None]) -> GuestIndex[T]:
        """Wrap `compute`, which takes a guest's ID, so that it runs again only for guests whose config has changed."""
        return GuestIndex(lambda: self._store.tree, lambda each: compute(each) if self.kind(each) else None)

    def ids(self) -> Mapping[int, tuple[str, Kind]]:
        """The node and kind of every guest in the cluster, in ID order."""
        return self._ids()

    def _place(self, guest_id: int) -> tuple[str, Kind]:
        guest = self._store.tree.guests[guest_id]
        return guest.node, KINDS[guest.kind]

    def taken_ids(self) -> set[int]:
        """The IDs that a new guest cannot have."""
        return self.ids().keys() | orphans.reserved_ids(self._store.tree)

    def own_ids(self) -> list[int]:
        return list(self._own_ids())

    def is_here(self, guest_id: int) -> bool:
        guest = self._store.tree.guests.get(guest_id)
        return guest is not None and guest.node == self._node and guest.kind in KINDS

    def is_temporary(self, guest_id: int) -> bool:
        """Backup jobs and snapshot schedules skip such a VM, which may vanish at any moment."""
        return self._store.tree.find(f"{TEMPORARY}/{guest_id}") is not None

    def containing(self, text: str, *, own_only: bool = True) -> list[int]:
        """The guests whose config file contains `text` in any letter case.

        This is the one pass over all configs that a request about one guest may make. It runs no Python code for
        each guest, and takes a fraction of a millisecond for thousands."""
        texts = self._texts()
        found = compress(texts, map(contains, texts.values(), repeat(text.lower())))
        return [each for each in found if not own_only or self.is_here(each)]

    def adopted(self, kind: Kind = Kind.MACHINE) -> Mapping[int, str]:
        """The libvirt UUID or LXC name of each adopted guest in the cluster."""
        return self._adopted[kind]()

    def _adopted_as(self, kind: Kind, guest_id: int) -> str | None:
        if self.kind(guest_id) is not kind or f"[special:{adoption.SECTION}]" not in self._texts()[guest_id]:
            return None
        note = self.find(guest_id).config.special.get(adoption.SECTION)
        return note.get(adoption.UUID) or note.get(adoption.LXC_NAME, "") if note else None

    def all_adopted(self) -> set[int]:
        return {guest_id for kind in Kind for guest_id in self.adopted(kind)}

    def kind(self, guest_id: int) -> Kind | None:
        guest = self._store.tree.guests.get(guest_id)
        return KINDS.get(guest.kind) if guest else None

    def is_container(self, guest_id: int) -> bool:
        return self.kind(guest_id) is Kind.CONTAINER

    def check_vm(self, guest_id: int) -> None:
        if self.is_container(guest_id):
            raise Conflict(Message("This action is not supported for containers."))

    def check_role(self, node: str) -> None:
        """Raises Conflict for a witness node."""
        roles.check_runs_guests(self._store.tree, node)

    def check_native(self, guest_id: int) -> None:
        """Raises Conflict for an adopted guest, whose hardware its config does not define."""
        adoption.check_native(self.find(guest_id).config)

    def next_id(self, ids: Identifiers, skip: Set[int], now_s: float) -> int:
        """Choose and reserve the ID of a new guest. Raises NotFound."""
        in_trash = {each.guest_id for each in trash.all_entries(self._store.tree)}
        return ids.next_free(self.taken_ids() | skip, now_s, allowed(self.read(OPTIONS) or b""), in_trash)

    def mac_prefix(self) -> str:
        """For generated MAC addresses."""
        return creation.mac_prefix(self._store.tree.read(OPTIONS) or b"")

    def tag_style(self) -> TagStyle:
        return read_style(self._store.tree.read(OPTIONS) or b"")

    def read(self, path: str) -> bytes | None:
        """A file of the store that guests refer to."""
        return self._store.tree.read(path)

    def is_unconfirmed_copy(self) -> bool:
        return store_copies.is_unconfirmed(self.read(status.PATH))

    def is_contested(self, config: GuestConfig) -> bool:
        """Whether a former cluster may be using this guest's volumes, so that nothing automatic must change them."""
        return self.is_unconfirmed_copy() and store_copies.may_share_disks(config, self.read(definition.PATH))

    def is_migrating(self, guest_id: int) -> bool:
        return self.kind(guest_id) is not None and self.settings(guest_id).get("lock") == "migrate"

    def cpu_models(self) -> bytes:
        """The file that defines custom CPU models."""
        return self._store.tree.read("virtual-guest/cpu-models.conf") or b""

    def find(self, guest_id: int, type_: str = "") -> Found:
        """Raises NotFound with the text that API clients match, also for a guest that is not of the given type."""
        node, kind, path, data = self._read(guest_id)
        if (wanted := KINDS.get(type_, kind)) is not kind:
            raise NotFound(f"Configuration file '{path_of(node, wanted, guest_id)}' does not exist")
        digest = file_digest = digest_of(data)
        if _has_plain_password(data):
            # The file's digest would confirm a guessed password. The version reveals a change of the password alone.
            version = self._store.tree.entries[self._store.tree.guests[guest_id].inode].version
            digest = digest_of(b"%d\n%b" % (version, GUEST_SECRETS.masked(data)))
        return Found(guest_id, node, kind, path, parse(data, kind), digest, file_digest)

    def settings(self, guest_id: int) -> Values:
        """Cached and shared: do not change the result. Raises NotFound."""
        _, kind, _, data = self._read(guest_id)
        known = self._listed.get(guest_id)
        if known is None or known[0] != data:
            if len(self._listed) > 2 * len(self._store.tree.guests):
                self._listed.clear()
            known = self._listed[guest_id] = (data, parse(data, kind).main)
        return known[1]

    def _read(self, guest_id: int) -> tuple[str, Kind, str, bytes]:
        guest = self._store.tree.guests.get(guest_id)
        node, kind = (guest.node, KINDS[guest.kind]) if guest and guest.kind in KINDS else (self._node, Kind.MACHINE)
        path = path_of(node, kind, guest_id)
        # Lists read every guest, and the inode is faster than the path.
        data = self._store.tree.entries[guest.inode].data if guest and guest.kind in KINDS else None
        if data is None:
            raise NotFound(f"Configuration file '{path}' does not exist")
        return node, kind, path, data

    def here(self, guest_id: int) -> Found:
        """Like `find`, for a guest on this node."""
        found = self.find(guest_id)
        if found.node != self._node:
            raise NotFound(f"Configuration file '{path_of(self._node, found.kind, guest_id)}' does not exist")
        return found

    async def create(self, guest_id: int, config: GuestConfig, user: str, model_id: int = 0, pool: str = "") -> Change:
        """Copies the firewall config of `model_id`. Raises Conflict if the ID is in use.

        A clone has the static addresses of its model, so only a full DHCP range refuses it."""
        self.check_role(self._node)
        path = path_of(self._node, config.kind, guest_id)

        def plan(tree: Tree) -> Change:
            change = guest_lifecycle.created(tree, guest_id, path, render(config), user=user, pool=pool)
            if model_id and (rules := tree.read(firewall_path(model_id))):
                change.operations.append(Write(firewall_path(guest_id), rules))
            return change

        try:
            return await self.commit(guest_id, config, plan, user, FULL if model_id else ANY)
        except StoreRefusal as error:
            if error.errno != errno.EEXIST:
                raise
            node, kind = self.ids().get(guest_id, (self._node, config.kind))
            raise Conflict(
                Message(
                    "{kind} {guest_id} already exists on node '{node}'",
                    kind=kind.title,
                    guest_id=guest_id,
                    node=node,
                )
            ) from None

    async def change(self, guest_id: int, edit: Callable[[GuestConfig], T], user: str, digest: str = "") -> T:
        """Apply `edit` to the current config, and retry after a concurrent change. If `edit` raises, nothing changes.

        With `digest`, raises Changed unless the file still has that digest.
        """
        return await self._change((guest_id,), lambda configs: edit(configs[0]), user, digest)

    async def change_two(
        self, guest_ids: tuple[int, int], edit: Callable[[GuestConfig, GuestConfig], T], user: str
    ) -> T:
        """Atomically."""
        return await self._change(guest_ids, lambda configs: edit(*configs), user)

    async def _change(
        self, guest_ids: Sequence[int], edit: Callable[[list[GuestConfig]], T], user: str, digest: str = ""
    ) -> T:
        async def attempt() -> T:
            found = [self.here(guest_id) for guest_id in guest_ids]
            if digest and digest != found[0].digest:
                raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
            # A task that holds the lock must be able to finish.
            refuse = NOTHING if any("lock" in each.config.main for each in found) else ANY
            result = edit([each.config for each in found])
            changed = [(each, data) for each in found if digest_of(data := render(each.config)) != each.file_digest]
            if changed:
                forced = {each.guest_id: self.forced.volumes(each.guest_id) for each in found}
                await self.addresses.commit(
                    [
                        *(Expect(each.path, each.file_digest) for each in found),
                        *(Write(each.path, data) for each, data in changed),
                    ],
                    user,
                    {each.guest_id: each.config for each, _ in changed},
                    refuse,
                )
                for each, data in changed:
                    self.forced.note(each.guest_id, forced[each.guest_id], data)
            return result

        exhausted = Changed(Message("The guest's config keeps being changed concurrently. Try again."))
        return await read_modify_write(attempt, exhausted)

    async def hand_over(self, guest_id: int, node: str, edit: Callable[[GuestConfig], None], user: str) -> None:
        """Edit the config and move it to `node` in one change. Raises StoreRefusal."""
        found = self.here(guest_id)
        edit(found.config)
        await self.addresses.commit(written(found, node), user, {guest_id: found.config})

    async def remove(self, guest_id: int, user: str, *, incomplete: bool = False) -> None:
        """Without the trash. The permissions on the ID of an `incomplete` guest stay for the next attempt."""

        def plan(tree: Tree) -> Change:
            self.here(guest_id)
            return Change(
                guest_lifecycle.rolled_back(tree, guest_id) if incomplete else guest_lifecycle.deleted(tree, guest_id)
            )

        await self.commit(guest_id, None, plan, user)

    async def commit(
        self,
        guest_id: int,
        config: GuestConfig | None,
        plan: Callable[[Tree], Change],
        user: str,
        refuse: frozenset[Cause] = NOTHING,
    ) -> Change:
        """Store `config`, or delete the guest, together with other files. Plans again after a concurrent change."""

        async def attempt() -> Change:
            change = plan(self._store.tree)
            change.notes.extend(await self.addresses.commit(change.operations, user, {guest_id: config}, refuse))
            return change

        return await read_modify_write(attempt, Changed(CONTENDED), SHARED_TRIES, SHARED_PAUSE_S)


def _has_plain_password(data: bytes) -> bool:
    """In any section or comment. A hash needs no protection, because its salt is hidden with it."""
    is_mentioned = b"cipassword" in data.replace(b"\0", b"").lower()  # a quick test, also for UTF-16
    return is_mentioned and not all(map(cloud_init.is_hash, GUEST_SECRETS.values(data)))


def searchable(data: bytes) -> str:
    """A config in lower case, whatever its encoding."""
    return read_text(data, CODE_PAGE).text.lower()


def path_of(node: str, kind: Kind, guest_id: int) -> str:
    return f"nodes/{node}/{kind.folder}/{guest_id}.conf"


def firewall_path(guest_id: int) -> str:
    return f"firewall/{guest_id}.fw"


def written(found: Found, node: str) -> list[AnyOperation]:
    """The operations that store the edited config on `node`, unless the file has changed since it was read."""
    path = path_of(node, found.kind, found.guest_id)
    moved: list[AnyOperation] = [Mkdir(path.rpartition("/")[0], parents=True), Rename(found.path, path)]
    unchanged = Expect(found.path, found.file_digest)
    return [unchanged, *(moved if node != found.node else ()), Write(path, render(found.config))]
