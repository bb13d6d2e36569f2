"""Sees to it that the engines have read a change of the members that somebody began and was ended in.

A committed corosync.conf holds, whoever dies after it; that every engine reads it is a step of its own, and reading it
once too often does no harm. So whoever asks again for what is done already finishes it.
"""

from __future__ import annotations

import contextlib

from cluster.errors import Unavailable
from cluster.membership.host import Host


async def finish_earlier(host: Host) -> None:
    """Never raises."""
    with contextlib.suppress(Unavailable):
        await host.activate_configuration()
