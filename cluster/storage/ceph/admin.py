"""The worker's side of `cluster/node/ceph/rados_client.py`. Blocking."""

from __future__ import annotations

import base64
import errno
import json
import re
import shutil
import time
from collections.abc import Callable
from typing import Any

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process.base import SYSTEM_PATH
from cluster.storage.ceph import crushtool
from cluster.storage.ceph.connection import binding, connected, decoded, disconnect, translated_errors
from cluster.storage.ceph.credentials import OSD_S
from cluster.storage.ceph.headers import data_pool_of
from cluster.storage.definition import Storage

COMMAND_S = 15  # outlasts an election of the monitors
MANAGER_S = 5
TEXT_MAX = 1000
# The monitors forward these to the manager. Without one they queue them, and they would run at any later time.
_MANAGER_READS = ("osd df", "osd perf", "osd ok-to-stop", "osd safe-to-destroy", "osd pool autoscale-status", "pg stat")
_OF_MANAGER = (*_MANAGER_READS, "osd scrub", "osd deep-scrub", "pg dump", "pg ls-by-osd")
# The monitors fail to forward these. When they are confirmed, the manager would only send the `-actual` command back.
_REMOVALS = ("osd purge", "osd destroy")
_KEY = re.compile(r"[A-Za-z0-9+/]{38,}={1,2}|[A-Za-z0-9+/]{56,}")
_WRITE_TEST = "quire_write_test"
_BOOKKEEPING = re.compile(rf"rbd_[a-z_]+|{_WRITE_TEST}")  # such as rbd_directory; an image's objects have a dot
_NO_MANAGER = Message("No Ceph manager is responding. Start or create a manager.")


class _Refused(Exception):
    """Its arguments are Ceph's text and a positive errno."""


def run(storage: Storage, call: str, given: dict[str, Any]) -> dict[str, Any]:
    """Returns `result` or `refusal`. Raises Unavailable."""
    try:
        with translated_errors():
            return {"result": _CALLS[call](connected(storage), **given)}
    except _Refused as refusal:
        return {"refusal": refusal.args}
    except Unavailable:
        disconnect()  # librados would stay with a silent monitor for 30 s, and then retry ever more slowly
        raise


def _send(cluster: Any, request: dict[str, Any], data: bytes = b"") -> bytes:
    prefix = request["prefix"]
    cluster.conf_set("rados_mon_op_timeout", str(MANAGER_S if prefix in _MANAGER_READS else COMMAND_S))
    status, output, text = cluster.mon_command(json.dumps({"format": "json", **request}), data)
    if status == -errno.ETIMEDOUT:
        raise Unavailable(_NO_MANAGER) if prefix in _OF_MANAGER else binding("rados").OSError(prefix, errno=-status)
    if status < 0:
        raise _Refused(_KEY.sub("***", text).strip()[:TEXT_MAX], -status)
    return bytes(output)


def _command(cluster: Any, request: dict[str, Any], data: str) -> Any:
    if request["prefix"] == crushtool.MAPPINGS:
        return _fewest_copies(cluster, request["pools"], request["weights"], frozenset(request.get("down", ())))
    if request["prefix"] in _REMOVALS:
        request = {**request, "prefix": f"{request['prefix']}-actual"}
    if request["prefix"] in _OF_MANAGER and not decoded(_send(cluster, {"prefix": "status"}))["mgrmap"]["available"]:
        raise Unavailable(_NO_MANAGER)
    return decoded(_send(cluster, request, base64.b64decode(data)))


def _open(cluster: Any, pool: str) -> Any:
    cluster.wait_for_latest_osdmap()  # a pool of this name may just have been deleted and created
    try:
        return cluster.open_ioctx(pool)
    except binding("rados").ObjectNotFound:
        raise _Refused(f"pool '{pool}' does not exist", errno.ENOENT) from None


def _images(cluster: Any, pool: str, data_pool: int | None) -> list[str]:
    rbd = binding("rbd").RBD()
    names: list[str] = []
    with _open(cluster, pool) as context:
        for namespace in ("", *rbd.namespace_list(context)):
            context.set_namespace(namespace)
            for each in (*rbd.list2(context), *rbd.trash_list(context)):
                if data_pool is None or data_pool_of(context, each["id"]) == data_pool:
                    names.append(each["name"])
    return sorted(names)


def _has_objects(cluster: Any, pool: str) -> bool:
    rados = binding("rados")
    with _open(cluster, pool) as context:
        context.set_namespace(rados.LIBRADOS_ALL_NSPACES)
        began_s = time.monotonic()
        if any(not _BOOKKEEPING.fullmatch(each.key) for each in context.list_objects()):
            return True
    if time.monotonic() - began_s >= OSD_S:  # the binding reports a timeout as the end of the list
        raise rados.OSError("rados ls", errno=errno.ETIMEDOUT)
    return False


def _sessions(cluster: Any, server: str) -> Any:
    cephfs = binding("cephfs")
    client = cephfs.LibCephFS(rados_inst=cluster)
    try:
        client.init()
        status, output, text = client.mds_command(server, json.dumps({"prefix": "session ls", "format": "json"}), b"")
    except cephfs.Error as error:
        raise _Refused(str(error)[:TEXT_MAX], errno.EIO) from None
    finally:
        client.shutdown()
    if status < 0:
        raise _Refused(text[:TEXT_MAX], -status)
    return [{"id": each["id"], **each.get("client_metadata", {})} for each in decoded(output)]


def _init_rbd_pool(cluster: Any, pool: str) -> None:
    with _open(cluster, pool) as context:
        binding("rbd").RBD().pool_init(context, False)
        context.write_full(_WRITE_TEST, b"")  # a repeated initialization writes nothing
        context.remove_object(_WRITE_TEST)


def _crush_text(cluster: Any) -> str:
    return crushtool.decompiled(_send(cluster, {"prefix": "osd getcrushmap"}))


def _fewest_copies(
    cluster: Any, pools: list[list[int]], weights: list[list[Any]], down: frozenset[int]
) -> dict[str, int | None]:
    """By pool ID; see `crushtool.fewest_copies`."""
    if not shutil.which("crushtool", path=SYSTEM_PATH):  # a node that is only a client lacks it
        return {}
    crush_map, pairs = _send(cluster, {"prefix": "osd getcrushmap"}), tuple((osd, weight) for osd, weight in weights)
    return {str(each[0]): crushtool.fewest_copies(crush_map, crushtool.Pool(*each), pairs, down) for each in pools}


_CALLS: dict[str, Callable[..., Any]] = {
    "command": _command,
    "images": _images,
    "has_objects": _has_objects,
    "sessions": _sessions,
    "init_rbd_pool": _init_rbd_pool,
    "crush_text": _crush_text,
}
