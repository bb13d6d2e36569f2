"""Bounded waits for quorum and for the store, which log what is still missing."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from cluster.engine.base import EngineStatus
from cluster.errors import Conflict, Unavailable
from cluster.membership.host import Host
from cluster.membership.keys import KEY, KEY_ACTIVE, KEY_DUE, KEY_NEXT, is_inactive
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.steps import Run
from cluster.message import Message
from cluster.model import Node, StoreState

POLL_S = 0.1
FAST_POLL_S, FAST_POLL_FOR_S = 0.02, 5.0  # a healthy node is ready within this time
ENGINE_STATUS_EVERY_S = 0.5  # each read opens five connections to corosync
LOG_EVERY_S = 2.0  # limits the log lines of a flapping reason
REMEDY_EVERY_S = 4.0
LINKS_NAMED_MAX = 3
SETTLED_S = 3.0
KEY_S = DAEMONS_S = 5.0


async def until_quorate(
    host: Host,
    nodes: Sequence[Node],
    run: Run,
    clock: Clock,
    timeout_s: float,
    remedy: Callable[[], Awaitable[None]] | None = None,
) -> None:
    """`remedy` is called every few seconds. Raises Unavailable with the reason after `timeout_s`."""
    reason, next_read_s, next_remedy_s = "", clock.monotonic_s(), clock.monotonic_s() + REMEDY_EVERY_S

    async def missing() -> str:
        nonlocal reason, next_read_s, next_remedy_s
        if remedy is not None and clock.monotonic_s() >= next_remedy_s:
            await remedy()
            next_remedy_s = clock.monotonic_s() + REMEDY_EVERY_S
        # A writable store suggests that quorum has just arrived, and is cheap to check.
        if clock.monotonic_s() >= next_read_s or (await host.store_state()).writable:
            reason = why_not_quorate(await host.engine_status(), nodes, host.name)
            next_read_s = clock.monotonic_s() + ENGINE_STATUS_EVERY_S
        return reason

    await _until("quorum", missing, run, clock, timeout_s)


async def until_synchronised(host: Host, run: Run, clock: Clock, timeout_s: float) -> None:
    """Waits until the store is writable. Raises Unavailable after `timeout_s`."""

    async def missing() -> str:
        state = await host.store_state()
        return "" if state.writable else state.reason or "the store is not synchronized yet"

    await _until("the store", missing, run, clock, timeout_s)


async def settled(host: Host, clock: Clock, timeout_s: float = SETTLED_S) -> StoreState:
    """Waits briefly for the store to be writable, because every membership change pauses it."""
    end_s = clock.monotonic_s() + timeout_s
    while not (state := await host.store_state()).writable and clock.monotonic_s() < end_s:
        await clock.sleep(POLL_S)
    return state


async def until_daemons_respond(host: Host, nodes: Sequence[Node], clock: Clock) -> None:
    """Before a node is added: a corosync that does not learn of it keeps the ring from settling. Raises Conflict."""
    end_s = clock.monotonic_s() + DAEMONS_S
    while True:
        ring, online = (await host.engine_status()).nodes, await host.online_nodes()
        silent = [node.name for node in nodes if node.node_id in ring and node.name not in online]
        if not silent:
            return
        if clock.monotonic_s() >= end_s:
            raise Conflict(
                Message("corosync runs on {name}, but quire-node does not. Start it there first.", name=silent[0])
            )
        await clock.sleep(ENGINE_STATUS_EVERY_S)


async def until_key_rotated(host: Host, nodes: Sequence[Node], clock: Clock, timeout_s: float = KEY_S) -> None:
    """Waits briefly for a key rotation to finish, because a node that joined with the old key would be locked out."""
    end_s = clock.monotonic_s() + timeout_s
    while await _key_changes(host, nodes) and clock.monotonic_s() < end_s:
        await clock.sleep(POLL_S)


async def is_key_activating(host: Host) -> bool:
    key, active = await host.store_read(KEY), await host.store_read(KEY_ACTIVE)
    return is_inactive(key.data if key else None, active.data if active else None)


async def _key_changes(host: Host, nodes: Sequence[Node]) -> bool:
    is_due = await host.store_read(KEY_DUE) or await host.store_read(KEY_NEXT) or await is_key_activating(host)
    return bool(is_due) and {node.name for node in nodes} <= await host.online_nodes()


def why_not_quorate(status: EngineStatus, nodes: Sequence[Node], own_name: str) -> str:
    """Empty if there is quorum."""
    if not status.running:
        return status.unanswered or "the engine is not running"
    if status.quorum is not None and status.quorum.quorate:
        return ""
    silent = _silent_links(status, nodes, own_name)
    if silent:
        named = [f"no answer from {address} on link {link} yet" for address, link in silent[:LINKS_NAMED_MAX]]
        more = len(silent) - LINKS_NAMED_MAX
        return "; ".join([*named, *([f"and {more} more"] if more > 0 else [])])
    if status.quorum is None:
        return "the engine has not agreed on a membership yet"
    absent = ", ".join(node.name for node in nodes if node.node_id not in status.nodes)
    votes = f"{status.quorum.total_votes} of {status.quorum.quorum} needed votes present"
    return f"{votes}; offline: {absent}" if absent else votes


def _silent_links(status: EngineStatus, nodes: Sequence[Node], own_name: str) -> list[tuple[str, int]]:
    """The address and number of every link that is down."""
    addresses = {(node.node_id, link.number): link.address for node in nodes for link in node.links}
    own = {node.node_id for node in nodes if node.name == own_name}
    return [
        (addresses[link.peer_node_id, link.link], link.link)
        for link in status.links
        if not link.connected and link.peer_node_id not in own and (link.peer_node_id, link.link) in addresses
    ]


async def _until(what: str, missing: Callable[[], Awaitable[str]], run: Run, clock: Clock, timeout_s: float) -> None:
    end_s = clock.monotonic_s() + timeout_s
    fast_until_s = clock.monotonic_s() + FAST_POLL_FOR_S
    logged, log_again_s = "", clock.monotonic_s() + LOG_EVERY_S
    while reason := await missing():
        now_s = clock.monotonic_s()
        if now_s >= end_s:
            raise Unavailable(f"waited {timeout_s:g} s for {what}: {reason}")
        if reason != logged and now_s >= log_again_s:
            run.log(f"Waiting for {what}: {reason}")
            logged, log_again_s = reason, now_s + LOG_EVERY_S
        await clock.sleep(FAST_POLL_S if now_s < fast_until_s else POLL_S)
