"""What the deployed Ceph cluster means for a membership change. It reads only the store, so Ceph may be down."""

from __future__ import annotations

from cluster.ceph import config, placement, safety
from cluster.ceph.operations import record
from cluster.errors import Conflict, PeerRefused
from cluster.membership.host import Host
from cluster.membership.join.peer import PeerSession
from cluster.message import Message, joined
from cluster.replica.tree import Tree
from cluster.storage.ceph import lockout

OWN_CLUSTER = Message(
    "This node manages its own Ceph cluster, whose configuration and keys a join would replace. Move the data and run "
    "'pveceph purge' first, or let the other nodes join this one."
)
SAME_CLUSTER_ONLY = Message(
    "This node can join only a cluster that manages the same Ceph cluster, and needs the password instead of a token."
)


async def is_deployed(host: Host) -> bool:
    return bool(await _read(host, config.DEPLOYMENT))


async def is_survivor(host: Host) -> bool:
    """Whether this standalone node shares its Ceph with a cluster that it has left, or was restored from."""
    if not await is_deployed(host) or await host.configured_cluster():
        return False
    paths = set(await host.store_paths())
    others = {each.split("/")[1] for each in paths if each.startswith("nodes/")} - {host.name}
    return lockout.PATH in paths or any(placement.path_of(each) in paths for each in others)


async def check_same_cluster(host: Host, peer: PeerSession) -> None:
    """Raises Conflict unless the peer manages this node's Ceph cluster, and so has its configuration and keys."""
    try:
        theirs = await peer.get("/nodes/localhost/ceph/cfg/raw")
    except PeerRefused:  # it has not deployed Ceph
        theirs = ""
    own = config.fsid_in(await _read(host, config.CONF))
    if not (own and isinstance(theirs, str) and config.fsid_in(theirs.encode()) == own):
        raise Conflict(joined([SAME_CLUSTER_ONLY, OWN_CLUSTER]))


async def obstacle(host: Host, node: str) -> str:
    """Why the node must keep its name, its role and its membership, if so."""
    return _obstacle(node, *[await _read(host, path) for path in _paths(node)])


def obstacle_in(tree: Tree, node: str) -> str:
    return _obstacle(node, *[tree.read(path) or b"" for path in _paths(node)])


async def check_unused(host: Host, node: str) -> None:
    safety.refuse(await obstacle(host, node))


async def left_behind(host: Host, node: str) -> str:
    """The warning for a dead node that is replaced, or removed when it cannot be retired first."""
    daemons = safety.names(placement.daemons_in(await _read(host, placement.path_of(node))))
    return daemons and Message(
        "The Ceph daemons of {node} stay down: {daemons}. Afterwards, retire the node on the Ceph page as permanently "
        "lost. A reinstalled node can then be added again.",
        node=node,
        daemons=daemons,
    )


def check_erasable(tree: Tree, node: str, online: frozenset[str]) -> None:
    """A monitor's data is on the system disk. Raises Conflict."""
    hosts = [name for daemon, name in placement.all_daemons(tree).items() if daemon.kind == "mon"]
    if node in hosts and 2 * sum(each in online for each in hosts) <= len(hosts):
        raise Conflict(
            Message(
                "Reinstalling {node} erases its Ceph monitor, and the other monitors have no quorum. Start their nodes "
                "first.",
                node=node,
            )
        )


def _paths(node: str) -> tuple[str, str, str]:
    return placement.path_of(node), record.PLAN, record.STATUS


def _obstacle(node: str, entries: bytes, plan: bytes, status: bytes) -> str:
    operation = record.parse(plan, status) if status else None
    if operation and operation.status.state != "ended" and node in operation.nodes:
        return Message(
            "{node} is part of an unfinished Ceph operation: {title}. Finish or cancel it on the Ceph page first.",
            node=node,
            title=operation.title,
        )
    daemons = safety.names(
        each.daemon if each.id else each.kind for each in placement.parse(entries) if each.state != "removed"
    )
    return daemons and Message(
        "{node} has Ceph daemons: {daemons}. Retire the node from Ceph first.", node=node, daemons=daemons
    )


async def _read(host: Host, path: str) -> bytes:
    return stored.data if (stored := await host.store_read(path)) else b""
