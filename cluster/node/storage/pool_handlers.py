"""Handlers and permission checks for resource pools."""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass

from cluster.access import pools
from cluster.control.storage_requests import Pool, PoolAdd, PoolChange, PoolGuest, PoolRemove, Pools
from cluster.errors import wrong_field
from cluster.formats.bounds import is_whole
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.store_files import advance_grants, trash_rights

_GUEST_ID = re.compile(r"[1-9][0-9]{2,8}")


def _may_allocate(rights: Rights, request: PoolAdd | PoolChange | PoolRemove) -> None:
    rights.demand(request.user, f"/pool/{request.poolid}", "Pool.Allocate")


def _may_change(rights: Rights, request: PoolChange) -> None:
    """Members inherit the pool's permissions, so adding one grants permissions on it."""
    _may_allocate(rights, request)
    for guest in request.vms:
        rights.demand(request.user, f"/vms/{guest}", "Permissions.Modify", "VM.Allocate", one_is_enough=True)
    for name in request.storage:
        rights.demand(request.user, f"/storage/{name}", "Permissions.Modify", "Datastore.Allocate", one_is_enough=True)


def _remove_trashed(draft: Draft, members: Collection[str], sources: Collection[str], user: str) -> set[str]:
    """Removes the guests in the trash that have these IDs from the pools. Returns the IDs that had one."""
    found = set()
    for member, path, record in trash_rights.left_pool(draft.tree, draft.users, members, sources, user):
        draft.put(path, record)
        found.add(member)
    return found


@dataclass(frozen=True)
class PoolHandlers:
    directory: Directory
    store: LocalStore
    storages: StorageWatch
    rights: Rights

    @handles(Pools, require.active_user)
    async def list_pools(self, request: Pools) -> list[Pool]:
        privileges = {"VM.Allocate", "Pool.Allocate"} if request.for_new_guest else {"Pool.Audit"}
        guests, storages = self.store.tree.guests, {each.name for each in self.storages.all()}
        return [
            Pool(
                poolid=name,
                comment=pool.comment,
                guests=[
                    PoolGuest(vmid=int(each), type=guest.kind, node=guest.node)
                    for each in pool.guests
                    if each.isdecimal() and (guest := guests.get(int(each)))
                ],
                storages=[each for each in pool.storages if each in storages],
            )
            for name, pool in sorted(self.directory.users().pools.items())
            if self.rights.held(request.user, f"/pool/{name}").keys() & privileges
        ]

    @handles(PoolAdd, _may_allocate)
    async def add(self, request: PoolAdd) -> None:
        await self.directory.change(
            lambda draft: pools.add(draft.users, request.poolid, request.comment), user=request.user
        )

    @handles(PoolChange, _may_change)
    async def change(self, request: PoolChange) -> None:
        # Earlier releases stored any word as a member, so any word can be removed.
        if not request.delete and not all(map(_GUEST_ID.fullmatch, request.vms)):
            raise wrong_field("vms", Message("must be like {example}", example="100,101"))

        def edit(draft: Draft) -> None:
            if request.comment is not None:
                pools.pool(draft.users, request.poolid).comment = request.comment
            if request.delete:
                trashed = _remove_trashed(draft, request.vms, {request.poolid}, request.user)
                trashed -= set(pools.pool(draft.users, request.poolid).guests)
                members = [each for each in request.vms if each not in trashed]
                pools.take_out(draft.users, request.poolid, members, request.storage)
            else:
                moved = set(request.vms if request.allow_move else ())
                for name, source in draft.users.pools.items():
                    if not moved.isdisjoint(source.guests):
                        self.rights.demand(request.user, f"/pool/{name}", "Pool.Allocate")
                if moved and (free := moved - set(map(str, draft.tree.guests))):
                    _remove_trashed(draft, free, draft.users.pools.keys() - {request.poolid}, request.user)
                pools.put_in(draft.users, request.poolid, request.vms, request.storage, move=request.allow_move)
            pool = "" if request.delete else request.poolid
            noted = advance_grants.noted_pool(draft.tree, draft.users, request.vms, pool, request.user)
            for file, data in noted.items():
                draft.put(file, data)

        await self.directory.change(edit, user=request.user)

    @handles(PoolRemove, _may_allocate)
    async def remove(self, request: PoolRemove) -> None:
        def edit(draft: Draft) -> None:
            members = pools.pool(draft.users, request.poolid).guests
            guests = {each for each in members if is_whole(each) and int(each) in draft.tree.guests}
            pools.remove(draft.users, request.poolid, guests, {each.name for each in self.storages.all()})

        await self.directory.change(edit, user=request.user)
