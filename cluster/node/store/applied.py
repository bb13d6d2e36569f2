"""Waits until all members have applied what this node has committed, including their copies of corosync's files."""

from __future__ import annotations

import asyncio
import time

from cluster.errors import QuireError
from cluster.node.store.driver import Driver
from cluster.replica.phases import UNAVAILABLE

TIMEOUT_S, POLL_S = 5.0, 0.02


async def applied_everywhere(driver: Driver, timeout_s: float = TIMEOUT_S) -> bool:
    """Returns False if a member has not confirmed it in time.

    An acknowledgement only proves that an entry is in a member's log. But a member receives this empty command after
    the acknowledgements that committed the earlier entries, so it has applied those before it acknowledges this one.
    """
    replica, end_s = driver.replica, time.monotonic() + timeout_s
    try:
        mark_file = await driver.propose((), user="root@pam", door="node", timeout_s=timeout_s)
    except QuireError:
        return False
    while replica.phase not in UNAVAILABLE and time.monotonic() < end_s:  # also across a membership change
        if replica.writable and all(replica.view.acked.get(each, 0) >= mark_file.index for each in replica.members):
            return True
        await asyncio.sleep(POLL_S)
    return False
