"""/nodes/{node}/ceph and /cluster/ceph: the state of the Ceph cluster behind a storage. Quire does not deploy Ceph."""

from __future__ import annotations

from typing import Any, Literal

from cluster.control.scan_requests import CephReport
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Handler, OpenRow, Parameters, Row
from datacenter.api.permission import perm
from datacenter.api.types import Flag, NodeName, StorageId

REPORT_S = 30.0
MAY_AUDIT = perm("/", "Sys.Audit", "Datastore.Audit", any=True)


class OfCeph(Parameters, kw_only=True):
    storage: StorageId | None = None


class OfCephOnNode(OfCeph, kw_only=True):
    node: NodeName


class CephStatus(OpenRow):
    """The output of `ceph status`, with the details of the health checks and the whole monitor map."""

    fsid: str
    health: dict[str, Any]


class CephPool(OpenRow):
    pool: int
    pool_name: str
    type: str
    size: int
    min_size: int
    pg_num: int
    bytes_used: int
    percent_used: float


class CephOsds(Row):
    """`root` is the CRUSH tree. An OSD has its usage only if the storage's key may query the manager."""

    flags: str
    root: dict[str, Any]


class CephMonitor(Row):
    name: str
    addr: str
    rank: int
    quorum: Flag


def _reports(name: Literal["status", "pool", "osd", "mon"]) -> Handler:
    async def handler(call: Call, asked: OfCeph) -> Any:
        return await gateway.call(CephReport(call.user, name, asked.storage or ""), REPORT_S)

    return handler


def _on_node(name: Literal["status", "pool", "osd", "mon"], summary: str, returns: Any) -> Endpoint:
    path = f"/nodes/{{node}}/ceph/{name}"
    return Endpoint("GET", path, f"{summary}{_WHICH}", _reports(name), MAY_AUDIT, OfCephOnNode, returns, on_node=True)


_WHICH = " `storage` selects the cluster; the default is that of the first RBD or CephFS storage."

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/cluster/ceph/status", f"Get Ceph's status.{_WHICH}", _reports("status"), MAY_AUDIT, OfCeph, CephStatus
    ),
    _on_node("status", "Get Ceph's status.", CephStatus),
    _on_node("pool", "List Ceph's pools.", list[CephPool]),
    _on_node("osd", "List Ceph's OSDs.", CephOsds),
    _on_node("mon", "List Ceph's monitors.", list[CephMonitor]),
)
