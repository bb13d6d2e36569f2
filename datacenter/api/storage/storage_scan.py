"""/nodes/{node}/scan: what a node could add as a storage, and a test of a storage before it is added."""

from __future__ import annotations

from typing import Any, Literal

from cluster.control import scan_requests as requests
from cluster.control.request import Request
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.parameter_tables import parameters, texts
from datacenter.api.storage.host_disks import OfNode
from datacenter.api.storage.storages import ALLOCATE, SETTINGS, settings_in
from datacenter.api.types import Filter, Host, LongText, Text, TextList

SCAN_S = 45.0


class NfsScan(OfNode, kw_only=True):
    server: Host


class CifsScan(NfsScan, kw_only=True):
    username: Text | None = None
    password: Text | None = None
    domain: Text | None = None


class ThinScan(OfNode, kw_only=True):
    vg: Text


class CephScan(OfNode, kw_only=True):
    type: Literal["rbd", "cephfs"]
    monhost: TextList | None = None
    username: Text | None = None
    keyring: LongText | None = None


StorageCandidate = parameters("StorageCandidate", OfNode, {"type*": Filter, **SETTINGS})


class NfsExport(Row):
    path: str
    options: str


class CifsShare(Row):
    share: str
    description: str


class VolumeGroup(Row):
    vg: str


class ThinPoolName(Row):
    lv: str


class ZfsDataset(Row):
    pool: str


class CephName(Row):
    name: str


def _scan(
    method: Literal["GET", "POST"],
    name: str,
    summary: str,
    request: type[Request],
    given: type[Parameters],
    row: type[Row],
) -> Endpoint:
    async def handler(call: Call, asked: Parameters) -> Any:
        values = {key: Secret(text) if key in ("password", "keyring") else text for key, text in texts(asked).items()}
        del values["node"]
        return await gateway.call(request(user=call.user, **values), SCAN_S)

    returns = list[row]  # type: ignore[valid-type]
    return Endpoint(method, f"/nodes/{{node}}/scan/{name}", summary, handler, ALLOCATE, given, returns, on_node=True)


async def test(call: Call, asked: Any) -> requests.Access:
    return await gateway.call(requests.StorageTest(call.user, asked.type, settings_in(asked)), SCAN_S)


ENDPOINTS: tuple[Endpoint, ...] = (
    _scan("GET", "nfs", "List the exports of an NFS server.", requests.ScanNfs, NfsScan, NfsExport),
    _scan("GET", "cifs", "List the shares of a CIFS server.", requests.ScanCifs, CifsScan, CifsShare),
    _scan("GET", "lvm", "List the node's LVM volume groups.", requests.ScanLvm, OfNode, VolumeGroup),
    _scan("GET", "lvmthin", "List the thin pools of a volume group.", requests.ScanLvmThin, ThinScan, ThinPoolName),
    _scan("GET", "zfs", "List the node's ZFS pools and datasets.", requests.ScanZfs, OfNode, ZfsDataset),
    _scan(
        "POST", "ceph", "List the RBD pools or file systems of a Ceph cluster.", requests.ScanCeph, CephScan, CephName
    ),
    Endpoint(
        "POST",
        "/nodes/{node}/scan/test",
        "Test whether the node can use a network share or pool with these settings, without adding it.",
        test,
        ALLOCATE,
        StorageCandidate,
        requests.Access,
        on_node=True,
    ),
)
