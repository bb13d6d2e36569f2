"""What Ceph's endpoints share."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta

from cluster.control.ceph_requests import CephReport, ReadCeph, View
from cluster.control.request import Request
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import Permission, perm
from datacenter.api.types import NodeName, StorageId
from datacenter.gateway import COMMAND_TIMEOUT_S

NODE = "/nodes/{node}/ceph"
MAY_AUDIT, MODIFY = perm("/", "Sys.Audit", "Datastore.Audit", any=True), perm("/", "Sys.Modify")
WHICH = " `storage` selects the cluster; the default is the deployed one, or that of the first RBD or CephFS storage."

Replicas = Annotated[int, Meta(ge=1, le=7, description="a whole number from 1 to 7")]
CrushName = Annotated[
    str,
    Meta(max_length=100, pattern=r"\A[A-Za-z0-9_][A-Za-z0-9_.-]*\Z", description="a name of letters, digits and . _ -"),
]


class OfCephNode(Parameters, kw_only=True):
    node: NodeName


class OfCeph(Parameters, kw_only=True):
    storage: StorageId | None = None


class OfCephOnNode(OfCeph, kw_only=True):
    node: NodeName


def on_node(
    method: Literal["GET", "POST", "PUT", "DELETE"],
    path: str,
    summary: str,
    request: type[Request],
    parameters: type[Parameters],
    returns: Any = str,
    permission: Permission | None = None,
    **fixed: str,
) -> Endpoint:
    handler, usual = asks(request, COMMAND_TIMEOUT_S, **fixed), MAY_AUDIT if method == "GET" else MODIFY
    return Endpoint(method, f"{NODE}/{path}", summary, handler, permission or usual, parameters, returns, on_node=True)


def view(name: View, summary: str, returns: Any) -> Endpoint:
    return on_node("GET", name, summary, ReadCeph, OfCephNode, returns, view=name)


def report(name: Literal["status", "pool", "osd", "mon"], summary: str, returns: Any) -> Endpoint:
    """It also works for an external cluster."""
    return on_node("GET", name, summary + WHICH, CephReport, OfCephOnNode, returns, report=name)
