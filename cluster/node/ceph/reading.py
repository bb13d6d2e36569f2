"""Reads `Maps` through any function that sends Ceph's commands."""

from __future__ import annotations

import errno
from collections.abc import Awaitable, Callable
from typing import Any

from cluster.ceph import parsing
from cluster.ceph.maps import Maps
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.ceph.client import CephRefusal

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
    answers["health"] = await command("health", detail="detail")
    for prefix in (*_MAPS, *_METADATA):
        try:
            answers[prefix] = await command(prefix)
        except CephRefusal as refusal:
            if refusal.errno not in DENIED and prefix not in _METADATA:
                raise
    return parsing.parse({prefix: each for prefix, each in answers.items() if each}, manager_responds=responds)
