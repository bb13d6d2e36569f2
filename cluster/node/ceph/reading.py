"""Reads `Maps` through any function that sends Ceph's commands."""

from __future__ import annotations

import contextlib
import errno
from collections.abc import Awaitable, Callable
from typing import Any

from cluster.ceph import parsing
from cluster.ceph.maps import Maps
from cluster.errors import QuireError, Unavailable
from cluster.message import Message
from cluster.node.ceph.client import CephRefusal
from cluster.storage.ceph.crushtool import MAPPINGS

Command = Callable[..., Awaitable[Any]]  # as `CephClient.command`

DENIED = (errno.EACCES, errno.EPERM)
_MAPS = ("mon dump", "mgr dump", "osd dump", "osd tree", "osd crush rule dump", "fs dump", "df")
_METADATA = ("mon metadata", "mgr metadata", "osd metadata", "mds metadata")


async def read_maps(command: Command) -> Maps:
    """Omits what the key may not read. Raises Unavailable and CephRefusal."""
    try:
        return await _read(command)
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        reason = f"{error!r:.200}"
        raise Unavailable(Message("Ceph's status has an unsupported format: {reason}", reason=reason)) from error


async def _read(command: Command) -> Maps:
    answers, responds = {"status": await command("status")}, True
    # The monitors notice a dead manager only after 30 s, and repeat its last report until then.
    if answers["status"].get("mgrmap", {}).get("available"):
        try:
            answers["osd df"] = await command("osd df")
        except CephRefusal as refusal:
            responds = refusal.errno in DENIED
        except Unavailable:
            responds = False
            answers["status"] = await command("status")  # the monitors may be the cause
    if "osd df" in answers and not _is_settled(answers["status"]):
        with contextlib.suppress(CephRefusal, Unavailable):
            answers["pg dump"] = await command("pg dump", dumpcontents=["pgs_brief"])
    answers["health"] = await command("health", detail="detail")
    for prefix in (*_MAPS, *_METADATA):
        try:
            answers[prefix] = await command(prefix)
        except CephRefusal as refusal:
            if refusal.errno not in DENIED and prefix not in _METADATA:
                raise
    if (osd_map := answers.get("osd dump")) and answers.get("osd crush rule dump"):
        with contextlib.suppress(QuireError):  # the rules alone give an estimate
            answers["crushtool"] = await command(MAPPINGS, **_mapped(osd_map))
    return parsing.parse({prefix: each for prefix, each in answers.items() if each}, manager_responds=responds)


def _is_settled(status: Any) -> bool:
    """Then every placement group is where its rule puts it, and the long list of them is not needed."""
    states = [each["state_name"].split("+") for each in status.get("pgmap", {}).get("pgs_by_state", ())]
    return all("clean" in each and "remapped" not in each for each in states)


def _mapped(osd_map: Any) -> dict[str, object]:
    return {
        "pools": [[each["pool"], each["crush_rule"], each["size"], each.get("pg_num", 1)] for each in osd_map["pools"]],
        "weights": [[each["osd"], each["weight"]] for each in osd_map["osds"] if each.get("weight", 1) != 1],
        "down": [each["osd"] for each in osd_map["osds"] if not each["up"]],
    }
