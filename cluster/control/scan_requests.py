"""Requests that look for storages from the node that handles them, or test one."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.request import Request
from cluster.secret import Secret

Rows = list[dict[str, str]]


class ScanNfs(Request[Rows], tag="scan.nfs"):
    user: str
    server: str


class ScanCifs(Request[Rows], tag="scan.cifs"):
    user: str
    server: str
    username: str = ""
    password: Secret = Secret()
    domain: str = ""


class ScanLvm(Request[Rows], tag="scan.lvm"):
    user: str


class ScanLvmThin(Request[Rows], tag="scan.lvmthin"):
    user: str
    vg: str


class ScanZfs(Request[Rows], tag="scan.zfs"):
    user: str


class ScanCeph(Request[Rows], tag="scan.ceph"):
    """The pools or file systems of a Ceph cluster, as `name`."""

    user: str
    type: Literal["rbd", "cephfs"]
    monhost: str = ""
    username: str = ""
    keyring: Secret = Secret()


class Access(TypedDict):
    total: int
    avail: int


class StorageTest(Request[Access], tag="storage.test"):
    """Tries a storage that is not defined yet, and changes nothing. Raises Unavailable with the reason."""

    user: str
    type: str
    settings: dict[str, str] = {}
