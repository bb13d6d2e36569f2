"""The Ceph daemons that run on this host, also in containers, and whether their cluster can do without them."""

from __future__ import annotations

import re
from collections.abc import Sequence

import psutil

from cluster.errors import Unavailable
from cluster.message import Message, clipped
from cluster.process import aio

KINDS = ("mon", "osd", "mds")
ANSWER_S = 20.0
_ID = re.compile(r" (?:(?:-i|--id)[ =]|(?:-n|--name)[ =][a-z]+\.)(\w[\w.-]*)")


def running() -> list[str]:
    """Names like `osd.3`."""
    programs = {f"ceph-{kind}": kind for kind in KINDS}
    return sorted(
        {
            f"{programs[each.info['name']]}.{found[1]}"
            for each in psutil.process_iter(["name", "cmdline"])
            if each.info["name"] in programs and (found := _ID.search(" ".join(each.info["cmdline"] or ())))
        }
    )


async def obstacle(daemons: Sequence[str]) -> str:
    """Why these daemons must not stop now, if so. Uses the host's own Ceph configuration and key."""
    for kind in KINDS:
        if not (names := [each for each in daemons if each.startswith(f"{kind}.")]):
            continue
        ids = (each.partition(".")[2] for each in names)
        try:
            ran = await aio.run("ceph", kind, "ok-to-stop", *ids, timeout_s=ANSWER_S)
            if not ran.status:
                continue
            reason = ran.last_error
        except Unavailable as error:
            reason = error.message
        return Message(
            "Ceph has not confirmed that {daemons} can stop: {reason}",
            daemons=", ".join(names),
            reason=clipped(reason, 300),
        )
    return ""
