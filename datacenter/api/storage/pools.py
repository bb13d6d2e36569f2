"""/pools: guests and storages under one name, on which roles are given together."""

from __future__ import annotations

from typing import Any, Literal

import msgspec
from msgspec import UNSET, UnsetType

from cluster import codec
from cluster.control.node_requests import LocateNode
from cluster.control.storage_requests import Pool, PoolAdd, PoolChange, PoolRemove, Pools
from cluster.errors import NotFound
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.guest_rows import guest_rows
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within, perm
from datacenter.api.storage.storages import resource_storages
from datacenter.api.types import NameList, PoolId, Text

Kind = Literal["qemu", "lxc", "storage"]


class PoolListParameters(Parameters, kw_only=True):
    poolid: PoolId | None = None
    type: Kind | None = None


class OnePool(Parameters, kw_only=True):
    poolid: PoolId


class PoolParameters(OnePool, kw_only=True):
    type: Kind | None = None


class NewPool(OnePool, kw_only=True):
    comment: Text | None = None


class ChangedPool(OnePool, kw_only=True):
    comment: Text | None = None
    vms: NameList | None = None
    storage: NameList | None = None
    delete: bool = False
    allow_move: bool = msgspec.field(default=False, name="allow-move")


class Member(OpenRow):
    """A pool member, in the same format as in /cluster/resources."""

    id: str
    type: str
    node: str


class PoolRow(Row, kw_only=True):
    """A pool. `members` is included only when a single pool is requested."""

    poolid: str
    comment: str | UnsetType = UNSET
    members: list[Member] | UnsetType = UNSET


async def pools(call: Call, asked: PoolListParameters) -> list[dict[str, Any]]:
    if asked.poolid is None:
        return [_told(each) for each in await visible_pools(call)]
    return [await one_pool(call, PoolParameters(poolid=asked.poolid, type=asked.type))]


async def one_pool(call: Call, asked: PoolParameters) -> dict[str, Any]:
    found = next((each for each in await visible_pools(call) if each["poolid"] == asked.poolid), None)
    if found is None:
        raise NotFound(f"pool '{asked.poolid}' does not exist")
    return _told(found) | {"members": await _members(call, found, asked.type)}


def _told(pool: Pool) -> dict[str, Any]:
    return {"poolid": pool["poolid"], **({"comment": pool["comment"]} if pool["comment"] else {})}


async def _members(call: Call, pool: Pool, kind: Kind | None) -> list[Any]:
    """Guests, and one row for each storage. A member's details require access to that member."""
    guests = [each for each in pool["guests"] if kind in (None, each["type"])]
    visible = {row["vmid"]: row for row in await guest_rows(call)} if guests else {}
    members: list[Any] = [
        {"id": f"{each['type']}/{each['vmid']}", "status": "unknown", **visible.get(each["vmid"], {}), **each}
        for each in guests
    ]
    if kind in (None, "storage") and pool["storages"]:
        rows: dict[str, Any] = {}
        for row in await resource_storages(call):
            rows.setdefault(row.storage, codec.to_builtins(row))
        members += [rows.get(name) or await _hidden_storage(name) for name in pool["storages"]]
    return members


async def _hidden_storage(name: str) -> dict[str, str]:
    node = (await gateway.call(LocateNode("localhost")))["name"]
    return {"id": f"storage/{node}/{name}", "type": "storage", "storage": name, "node": node, "status": "unknown"}


async def visible_pools(call: Call) -> list[Pool]:
    return await gateway.call(Pools(call.user))


_ONE, _ALLOCATE = "/pools/{poolid}", perm("/pool/{poolid}", "Pool.Allocate")
_NAMED = Within(
    "Pool.Allocate on /pool/<poolid>. Adding or removing a member also requires Permissions.Modify on the"
    " member, or VM.Allocate on a guest or Datastore.Allocate on a storage. Moving a guest also requires"
    " Pool.Allocate on its current pool."
)

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint("GET", "/pools", "List the pools.", pools, SIGNED_IN, PoolListParameters, list[PoolRow]),
    Endpoint("POST", "/pools", "Create a pool.", asks(PoolAdd), _NAMED, NewPool),
    Endpoint("PUT", "/pools", "Update a pool or its members.", asks(PoolChange), _NAMED, ChangedPool),
    Endpoint("DELETE", "/pools", "Delete an empty pool.", asks(PoolRemove), _NAMED, OnePool),
    Endpoint(
        "GET",
        _ONE,
        "Get a pool and its members.",
        one_pool,
        perm("/pool/{poolid}", "Pool.Audit"),
        PoolParameters,
        PoolRow,
        deep=True,
    ),
    Endpoint("PUT", _ONE, "Update a pool or its members.", asks(PoolChange), _ALLOCATE, ChangedPool, deep=True),
    Endpoint("DELETE", _ONE, "Delete an empty pool.", asks(PoolRemove), _ALLOCATE, OnePool, deep=True),
)
