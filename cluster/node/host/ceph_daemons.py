"""The Ceph daemons that run on this host, also in containers, and whether their cluster can do without them."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Sequence

import psutil

from cluster.errors import Unavailable
from cluster.message import Message, clipped, listed
from cluster.process import aio

KINDS = ("mon", "osd", "mds")
ANSWER_S = 20.0
PAUSE_S = 6.0  # OSDs report their placement groups every five seconds
_ID = re.compile(r" (?:(?:-i|--id)[ =]|(?:-n|--name)[ =][a-z]+\.)(\w[\w.-]*)")


def processes() -> dict[str, psutil.Process]:
    """By names like `osd.3`."""
    programs, found = {f"ceph-{kind}": kind for kind in (*KINDS, "mgr")}, {}
    for each in psutil.process_iter():
        with contextlib.suppress(psutil.Error):
            if (kind := programs.get(each.name())) and (named := _ID.search(" ".join(each.cmdline()))):
                found[f"{kind}.{named[1]}"] = each
    return found


def listening_addresses() -> set[str]:
    """Empty if the sockets of a daemon cannot be read."""
    try:
        sockets = [each for process in processes().values() for each in process.net_connections("tcp")]
    except psutil.Error:
        return set()
    return {each.laddr.ip for each in sockets if each.status == psutil.CONN_LISTEN}


def running() -> list[str]:
    """Without managers, which Ceph can always spare."""
    return sorted(each for each in processes() if each.startswith(KINDS))


async def confirmed_obstacle(daemons: Sequence[str]) -> str:
    """For a decision to stop them. Ceph's answer can be seconds old, so this takes two."""
    if (found := await obstacle(daemons)) or not daemons:
        return found
    await asyncio.sleep(PAUSE_S)
    return await obstacle(daemons)


async def obstacle(daemons: Sequence[str]) -> str:
    """Why these daemons must not stop now, if so. Uses the host's own Ceph configuration and key."""
    for kind in KINDS:
        if not (names := [each for each in daemons if each.startswith(f"{kind}.")]):
            continue
        ids = (each.partition(".")[2] for each in names)
        try:
            ran = await aio.run("ceph", kind, "ok-to-stop", *ids, timeout_s=ANSWER_S)
            reason = ran.last_error if ran.status else await _down_osds() if kind == "osd" else ""
            if not (ran.status or reason):
                continue
        except Unavailable as error:
            reason = error.message
        return Message(
            "Ceph has not confirmed that {daemons} can stop: {reason}",
            daemons=", ".join(names),
            reason=clipped(reason, 300),
        )
    return ""


async def _down_osds() -> str:
    """The monitors' map is current even if the manager's statistics are not. Raises Unavailable."""
    ran = await aio.run("ceph", "osd", "dump", timeout_s=ANSWER_S)
    down = listed(re.findall(r"(?m)^(osd\.[0-9]+) +down +in ", ran.check("ceph osd dump").text), 8)
    return down and Message("Other OSDs are down: {osds}. Start or replace them first.", osds=down)
