"""Lists of what this product has none of yet: SDN controllers … Typed, and empty.

Programs that walk through everything find each list where they look for it, with rows described as they would be.
What could not be an empty list without being a lie is refused with a reason instead: `not_implemented.py`.
"""

from __future__ import annotations

from typing import Any

import msgspec

from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, OpenRow, Parameters
from datacenter.api.permission import NODE_AUDIT, SIGNED_IN, Permission
from datacenter.api.types import Filter, NodeName

# path: (who may, what a row is called, the fields it always has)
CLUSTER: dict[str, tuple[Permission, str, dict[str, type]]] = {
    "/cluster/qemu": (SIGNED_IN, "GuestSetting", {"name": str}),
    "/cluster/sdn/controllers": (SIGNED_IN, "SdnController", {"controller": str}),
    "/cluster/sdn/dns": (SIGNED_IN, "SdnDns", {"dns": str}),
}
NODE: dict[str, tuple[Permission, str, dict[str, type]]] = {
    "/nodes/{node}/netstat": (NODE_AUDIT, "GuestTraffic", {"vmid": int, "dev": str}),
}


# What these lists can be asked by, besides `type` and `full`: name → its type.
SHOWN: dict[str, Any] = {"pending": bool, "running": bool}
FILTERS: dict[str, dict[str, Any]] = {
    "/cluster/sdn/controllers": SHOWN,
    "/cluster/sdn/dns": {},
}


class CommonFilters(Parameters, kw_only=True):
    """What clients may pass to these lists to choose rows by."""

    type: Filter | None = None
    full: bool = False


class NodeFilters(CommonFilters, kw_only=True):
    node: NodeName


async def nothing(_call: Call, _asked: Any) -> list[Any]:
    return []


def _endpoint(path: str, permission: Permission, row_name: str, fields: dict[str, type]) -> Endpoint:
    row: Any = msgspec.defstruct(row_name, list(fields.items()), bases=(OpenRow,), kw_only=True)
    summary = "Return an empty list. Quire does not support this feature yet."
    returns = list[row]
    return Endpoint("GET", path, summary, nothing, permission, _parameters(path, row_name), returns)


def _parameters(path: str, row_name: str) -> Any:
    common: type[Parameters] = NodeFilters if path in NODE else CommonFilters if path in FILTERS else NoParameters
    own = [
        (name.replace("-", "_"), kind | None, msgspec.field(default=None, name=name))
        for name, kind in FILTERS.get(path, {}).items()
    ]
    return msgspec.defstruct(f"{row_name}Filters", own, bases=(common,), kw_only=True) if own else common


ENDPOINTS = tuple(_endpoint(path, *described) for path, described in {**CLUSTER, **NODE}.items())
