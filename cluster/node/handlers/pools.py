"""Requests about pools."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.access import pools
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.control.storage_requests import PoolAdd, PoolChange, PoolRemove, Pools
from cluster.node.access.directory import Draft

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    directory, rights = node.access.directory, node.access.rights

    async def listing(request: Pools) -> Any:
        there = node.local_store.tree.guests
        return [
            {
                "poolid": name,
                "comment": pool.comment,
                "guests": [
                    {"vmid": int(each), "type": there[int(each)].kind, "node": there[int(each)].node}
                    for each in pool.guests
                    if each.isdecimal() and int(each) in there
                ],
                "storages": list(pool.storages),
            }
            for name, pool in sorted(directory.users().pools.items())
            if rights.may(request.user, f"/pool/{name}", "Pool.Audit")
        ]

    async def add(request: PoolAdd) -> Any:
        await directory.change(lambda draft: pools.add(draft.users, request.poolid, request.comment), user=request.user)

    async def change(request: PoolChange) -> Any:
        """What is in a pool has its rights: who puts something in gives rights on it."""
        for path, own in (("/vms", "VM.Allocate"), ("/storage", "Datastore.Allocate")):
            for member in request.vms if path == "/vms" else request.storage:
                rights.demand(request.user, f"{path}/{member}", "Permissions.Modify", own, one_is_enough=True)

        def edit(draft: Draft) -> None:
            if request.comment is not None:
                pools.pool(draft.users, request.poolid).comment = request.comment
            if request.delete:
                pools.take_out(draft.users, request.poolid, request.vms, request.storage)
            else:
                pools.put_in(draft.users, request.poolid, request.vms, request.storage, move=request.allow_move)

        await directory.change(edit, user=request.user)

    async def remove(request: PoolRemove) -> Any:
        def edit(draft: Draft) -> None:
            guests = {str(each) for each in draft.tree.guests}
            pools.remove(draft.users, request.poolid, guests, {each.name for each in node.storages.all()})

        await directory.change(edit, user=request.user)

    return {Pools: listing, PoolAdd: add, PoolChange: change, PoolRemove: remove}
