"""Changes the pending SDN config, applies it and rolls it back, under the optional cluster-wide lock."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass

from cluster.conflicts import SHARED_TRIES
from cluster.errors import Changed, Conflict
from cluster.message import Message
from cluster.network.sdn import edits, files, reservations, usage, validation
from cluster.network.sdn.address_book import AddressBook
from cluster.network.sdn.applied import resolve
from cluster.network.sdn.files import KINDS, LOCK, PATHS, RUNNING, Config, Kind, Running
from cluster.network.sdn.ipam import Ipam
from cluster.network.sdn.model import Sdn
from cluster.network.sdn.selection import Selection, select
from cluster.network.sdn.validation import Problem
from cluster.node import proposals
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guests.config.address_changes import describe, replacing
from cluster.node.guests.config.files import Store
from cluster.node.sdn.environment import Environment

Files = dict[str, bytes | None]
_READ = (*PATHS.values(), RUNNING, LOCK)


@dataclass(frozen=True, slots=True)
class Applied:
    """`invalid` names the VNets whose config had an error before this apply, and still has."""

    sdn: Sdn
    warnings: list[str]
    invalid: set[str]


class SdnChanges:
    def __init__(self, store: Store, environment: Environment, reports: VnetReports) -> None:
        self._store, self._environment, self._reports = store, environment, reports
        self._turn = asyncio.Lock()

    def pending(self) -> Config:
        return files.pending_config(self._store.tree.read)

    def running(self) -> Running:
        return files.parse_running(self._store.tree.read(RUNNING) or b"")

    async def preview(self, running: Config, pending: Config) -> Selection:
        """The result of an apply. Pages poll this, and it takes over 100 ms with the largest config."""
        return await asyncio.to_thread(select, running, pending, *self._facts(running, pending))

    def _select(self, running: Config, pending: Config) -> Selection:
        return select(running, pending, *self._facts(running, pending))

    def _facts(self, running: Config, pending: Config) -> tuple[validation.Hosts, usage.Usage]:
        vnets = {*running.vnets, *pending.vnets}
        return self._environment.hosts(), self._environment.usage(vnets) if running != pending else usage.Usage({}, ())

    def is_locked(self) -> bool:
        return bool(self._token())

    async def commit(self, make: Callable[[], Files], user: str) -> None:
        """`make` returns the new content of SDN files. It runs again after a concurrent change."""
        async with self._turn:
            await proposals.propose(
                self._store, lambda: replacing(self._store.tree, make(), *_READ), user, SHARED_TRIES
            )

    async def edit(self, kind: Kind, edit: Callable[[Config], str], user: str, token: str, digest: str = "") -> None:
        """`edit` checks the permissions, and returns the ID of the object. Raises InvalidInput, Conflict, Changed."""

        def make() -> Files:
            before = self.pending()
            name = edit(after := deepcopy(before))
            self._check_lock(token)
            proposals.check_digest(self._store.tree.read(PATHS[kind]), digest)
            if problems := self._new_problems(before, after):
                raise edits.refusal(problems, kind if name in after.of(kind) else None, name)
            return self._section_files(after)

        await self.commit(make, user)

    async def apply(self, user: str, token: str, *, release_lock: bool) -> Applied:
        """Guests that are already attached get their addresses in the same change."""
        results: list[Applied] = []

        def make() -> Files:
            self._check_lock(token)
            running, pending = self.running(), self.pending()
            selection = self._select(running.config, pending)
            if running.damaged and selection.held:  # the definitions that these objects should keep are lost
                raise edits.refusal(selection.held)
            config = selection.config
            # The nodes may be ahead of a file that was deleted or restored.
            version = max([running.version, *(each.version for each in self._reports.all().values())]) + 1
            sdn, ipam = resolve(config, version), self._ipam()
            reservations.follow_subnets(ipam, config.subnets | pending.subnets, sdn)
            book = AddressBook(sdn, ipam)
            shortages = [
                Message("Guest {guest_id}, {shortage}", guest_id=guest_id, shortage=describe(each))
                for guest_id, (_, guest) in self._environment.guests(sdn.vnets).items()
                for each in book.assign(guest_id, guest)
            ]
            errors = {(each.kind, each.name) for each in selection.remaining if not each.is_warning}
            invalid = {name for name in sdn.vnets if errors & {("vnets", name), ("zones", config.zone_of(name))}}
            results.append(Applied(sdn, [*(text for _, text in selection.messages()), *shortages], invalid))
            text = files.render_running(Running(version, config, running.foreign))
            return {RUNNING: text, **ipam.files(), **({LOCK: None} if release_lock else {})}

        await self.commit(make, user)
        return results[-1]

    async def roll_back(self, user: str, token: str, *, release_lock: bool) -> None:
        def make() -> Files:
            self._check_lock(token)
            running, ipam = self.running(), self._ipam()
            if running.damaged:
                raise Conflict(Message("{path} is not valid JSON. Apply the SDN config to replace it.", path=RUNNING))
            changed = self._section_files(running.config) | ({LOCK: None} if release_lock else {})
            if ipam.subnets():
                reservations.follow_subnets(ipam, running.config.subnets, resolve(running.config))
                changed |= ipam.files()
            return changed

        await self.commit(make, user)

    async def lock(self, user: str, *, allow_pending: bool) -> str:
        token = str(uuid.uuid4())

        def make() -> Files:
            self._check_lock("")
            running = self.running().config
            if not allow_pending and self._select(running, self.pending()).config != running:
                raise Conflict(
                    Message("The SDN config has pending changes. Apply them, roll them back, or set allow-pending.")
                )
            return {LOCK: token.encode()}

        await self.commit(make, user)
        return token

    async def unlock(self, user: str, token: str, *, force: bool) -> None:
        def make() -> Files:
            if self.is_locked() and not force:
                self._check_lock(token)
            return {LOCK: None}

        await self.commit(make, user)

    def _token(self) -> str:
        return (self._store.tree.read(LOCK) or b"").decode("latin-1").strip()

    def _check_lock(self, token: str) -> None:
        current = self._token()
        if token and not current:
            raise Changed(Message("The SDN lock of this token has been released. Lock the SDN config again."))
        if token != current:
            raise Conflict(
                Message(
                    "The SDN config is locked by another client. Pass its lock-token, or release the lock with "
                    "`pvecm api delete /cluster/sdn/lock --force 1`."
                )
            )

    def _ipam(self) -> Ipam:
        return Ipam(self._store.tree.read(files.IPAM) or b"")

    def _section_files(self, config: Config) -> Files:
        read = self._store.tree.read
        return {PATHS[kind]: files.with_objects(read(PATHS[kind]) or b"", config.of(kind)) for kind in KINDS}

    def _new_problems(self, before: Config, after: Config) -> list[Problem]:
        """A problem that exists already, after a manual edit or a change on a host, does not block other changes."""
        hosts = self._environment.hosts()
        found = validation.problems(after, hosts)
        existing = validation.problems(before, hosts) if found else []
        in_use = self._environment.usage({*before.vnets, *after.vnets})
        return validation.introduced(before, existing, after, found) or usage.conflicts(before, after, in_use)
