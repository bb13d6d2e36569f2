"""The function of each action."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from cluster.ceph.operations.record import Action
from cluster.node.ceph.operations.steps import cleanup, creation, file_systems, osds, restarts
from cluster.node.ceph.operations.steps.run import Run

ACTIONS: dict[Action, Callable[[Run], Awaitable[None]]] = {
    "install": creation.install,
    "initialize": creation.initialize,
    "create-daemon": creation.create_daemon,
    "create-osd": creation.create_osd,
    "create-pool": creation.create_pool,
    "create-fs": creation.create_file_system,
    "verify": creation.verify,
    "drain": osds.drain,
    "stop-osds": osds.stop,
    "destroy-osd": osds.destroy,
    "recover": osds.recover,
    "remove-node": osds.remove_node,
    "restore-osds": osds.restore,
    "restart": restarts.restart,
    "reduce-fs": file_systems.reduce,
    "restore-fs": file_systems.restore,
    "require-release": restarts.require_release,
    "clear-noout": restarts.clear_noout,
    "halt": cleanup.halt,
    "discard-osds": cleanup.discard_osds,
    "purge": cleanup.purge,
    "clean-host": cleanup.clean_host,
}
