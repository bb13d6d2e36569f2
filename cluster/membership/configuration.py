"""Reading the committed corosync.conf, and finishing an interrupted change of it."""

from __future__ import annotations

import contextlib

from cluster.errors import NotInCluster, Unavailable
from cluster.membership.host import BaseHost, Host, StoredFile
from cluster.membership.links import trial
from cluster.message import Message
from cluster.replica.machine import CONFIGURATION

NOT_IN_CLUSTER = Message("This node is not in a cluster.")
CHANGED_MEANWHILE = Message("The configuration was changed by another operation. Try again.")
NO_QUORUM = Message("the cluster has no quorum")


async def read_configuration(host: BaseHost) -> StoredFile:
    if (stored := await host.store_read(CONFIGURATION)) is None:
        raise NotInCluster(NOT_IN_CLUSTER)
    return stored


async def is_link_change_pending(host: BaseHost) -> bool:
    stored = await host.store_read(trial.PATH)
    return stored is not None and trial.decode(stored.data) is not None


async def finish_earlier(host: Host) -> None:
    """A daemon can die between committing corosync.conf and reloading corosync. An extra reload is harmless, so
    repeating an operation that is already done finishes it."""
    with contextlib.suppress(Unavailable):
        await host.activate_configuration()
