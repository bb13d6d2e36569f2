"""Derives events from two successive cluster states, from committed changes and from tasks. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial

import msgspec

from cluster.events import task_text
from cluster.events.recorded import NAME_CHARACTERS_MAX, PATHS_SHOWN, SENTENCE_CHARACTERS_MAX, Recorded
from cluster.message import Message, joined, listed
from cluster.model import ClusterState, NodeState, TaskState
from cluster.replica.effects import Committed

KEYS_SHOWN = 8
LOCKS = "priv/lock/"
# Replication and HA write these files constantly.
ROUTINE = re.compile(
    r"replication-runs/|nodes/[^/]+/(copies/|lrm_status$)|ha/(manager_status|crm_commands|decisions)(/|$)"
)
Links = Mapping[tuple[str, int], bool]  # (the node at the other end, number) → connected


def differences(before: ClusterState | None, now: ClusterState) -> Iterator[Recorded]:
    if before is None:
        return
    yield from _engine(before, now)
    if now.name and before.name != now.name:
        sentence = Message("This node is now a member of cluster {name}.", name=now.name)
        yield _seen(now, "membership", "cluster-entered", now.name, sentence)
    elif before.name != now.name:
        sentence = Message("This node left cluster {name}.", name=before.name)
        yield _seen(now, "membership", "cluster-left", before.name, sentence)
    yield from _nodes(before, now)
    yield from _quorum(before, now)
    yield from _witness(before, now)
    yield from _store(before, now)


def links(before: Links, now: Links) -> Iterator[Recorded]:
    """Links that went down or came up again. `before` comes from `ever_up`, so a link that never was up, as at
    startup, is not reported as down."""
    for (peer, number), connected in sorted(now.items()):
        if connected == before.get((peer, number), connected):
            continue
        up = Message("Link {link} to {peer} is up again.", link=number, peer=peer)
        down = Message("Link {link} to {peer} is down.", link=number, peer=peer)
        yield Recorded("link", "link-up" if connected else "link-down", peer, up if connected else down, number)


def ever_up(before: Links, now: Links) -> Links:
    """The current state of the links that have been up."""
    return {key: connected for key, connected in now.items() if connected or key in before}


def links_of(state: ClusterState) -> dict[tuple[str, int], bool]:
    """This node's own links, as it measures them; {} while it measures none."""
    own = state.node(state.local_node)
    names = {node.node_id: node.name for node in state.nodes}
    known = own.link_states if own is not None else ()
    return {(names[one.peer_id], one.link): one.connected for one in known if one.peer_id in names}


def committed(changes: Iterable[Committed], names: Mapping[int, str], locks: set[str]) -> Iterator[Recorded]:
    """Configuration changes and their authors. Updates `locks`, the locks known to be held."""
    for one in changes:
        if one.applied is None:
            continue
        paths = [(change.path, change.kind) for change in one.applied.paths]
        record = partial(
            Recorded,
            user=one.user,
            door=one.door,
            by=names.get(one.node_id, f"node {one.node_id}"),
            revision=f"{one.point.epoch}.{one.point.index}",
        )
        plain = [(path, kind) for path, kind in paths if not path.startswith(LOCKS) and not ROUTINE.match(path)]
        for path, kind in paths:
            code, name = path.startswith(LOCKS) and _lock(path, kind, locks), path.removeprefix(LOCKS)
            if code == "lock-taken":
                yield record("lock", code, name, Message("Lock {name} was acquired.", name=name))
            elif code:
                yield record("lock", code, name, Message("Lock {name} was released.", name=name))
        if plain:
            yield record("config", "changed", plain[0][0], paths_sentence(plain))


def paths_sentence(paths: Sequence[tuple[str, str]]) -> str:
    changes = [
        Message("{path} was removed", path=path) if kind == "removed" else Message("{path} was written", path=path)
        for path, kind in paths[:PATHS_SHOWN]
    ]
    if len(paths) > PATHS_SHOWN:
        changes.append(Message("and {count} more", count=len(paths) - PATHS_SHOWN))
    return cut(Message("{changes}.", changes=joined(changes, ", ")))


def task(state: TaskState) -> Recorded:
    """The start or end of a task."""
    name = f"{state.type} {state.id}".strip()
    if state.end_time_s is None:
        code, sentence = "task-started", cut(Message("Task {task} started.", task=name))
    else:
        code = "task-failed" if state.failed else "task-ended"
        sentence = cut(Message("Task {task} ended: {status}", task=name, status=state.status))
    return Recorded(
        "task",
        code,
        state.upid,
        sentence,
        user=state.user,
        vmid=task_text.guest_id(state),
        guest_name=state.guest_name,
        target=state.target,
        cause=state.cause,
    )


def guest_changed(vmid: int, name: str, keys: Iterable[str], user: str) -> Recorded:
    """An edit without a task. The values are omitted, because they may be secret."""
    settings, guest = listed(sorted(set(keys)), KEYS_SHOWN), task_text.guest_label(vmid, "")
    sentence = cut(Message("Changed {settings} of {guest}", settings=settings, guest=guest))
    return Recorded(
        "config", "guest-changed", str(vmid), sentence, user=user, vmid=vmid, guest_name=name[:NAME_CHARACTERS_MAX]
    )


def folded(first: Recorded, next_: Recorded) -> Recorded | None:
    """Merges two configuration changes by the same author."""
    same = (first.kind, first.user, first.door, first.by) == (next_.kind, next_.user, next_.door, next_.by)
    if first.kind != "config" or not same:
        return None
    count = first.count + next_.count
    if first.count > 1 and isinstance(first.sentence, Message):
        paths = first.sentence.params["paths"]
    else:
        paths = first.sentence.partition(" And ")[0] if first.count > 1 else first.sentence
    sentence = Message(
        "{paths} And {count} more changes, the last at revision {revision}.",
        paths=paths,
        count=count - 1,
        revision=next_.revision,
    )
    return msgspec.structs.replace(first, sentence=cut(sentence), count=count)


def cut(sentence: str) -> str:
    return sentence if len(sentence) <= SENTENCE_CHARACTERS_MAX else sentence[: SENTENCE_CHARACTERS_MAX - 1] + "…"


# --- state changes ----------------------------------------------------------------------------------------------------


def _seen(now: ClusterState, kind: str, code: str, about: str, sentence: str) -> Recorded:
    """An event with this node's current membership and quorum."""
    sees = tuple(node.name for node in now.nodes if node.online)
    quorate = now.quorum.quorate if now.quorum is not None else None
    return Recorded(kind, code, about, cut(sentence), sees=sees, quorate=quorate)


def _engine(before: ClusterState, now: ClusterState) -> Iterator[Recorded]:
    if before.problem != now.problem:
        code = "engine-lost" if now.problem else "engine-back"
        yield _seen(now, "node", code, now.local_node, now.problem or Message("The cluster engine is available again."))


def _nodes(before: ClusterState, now: ClusterState) -> Iterator[Recorded]:
    for node in now.nodes:
        known = before.node(node.name)
        if known is None and before.name and before.name == now.name:
            yield _seen(
                now, "membership", "node-added", node.name, Message("{name} was added to the cluster.", name=node.name)
            )
        was = known.online if known is not None else None
        if node.online and not was and not node.local:
            yield _seen(now, "membership", "node-here", node.name, Message("{name} came online.", name=node.name))
        elif was and not node.online:
            yield _seen(now, "membership", "node-gone", node.name, Message("{name} went offline.", name=node.name))
    for node in _removed(before, now):
        sentence = Message("{name} was removed from the cluster.", name=node.name)
        yield _seen(now, "membership", "node-removed", node.name, sentence)


def _removed(before: ClusterState, now: ClusterState) -> list[NodeState]:
    """Leaving a cluster does not count as removing its nodes."""
    return [node for node in before.nodes if now.node(node.name) is None] if before.name == now.name else []


def _quorum(before: ClusterState, now: ClusterState) -> Iterator[Recorded]:
    old, new = before.quorum, now.quorum
    if new is None or (old is not None and old.quorate == new.quorate):
        return
    votes = {"votes": new.total_votes, "expected": new.expected_votes, "needed": new.quorum}
    if new.quorate:
        sentence = Message("Quorum established: {votes} of {expected} votes, {needed} needed.", **votes)
        yield _seen(now, "quorum", "quorum-gained", now.name, sentence)
    elif old is not None:
        sentence = Message("Quorum lost: {votes} of {expected} votes, {needed} needed.", **votes)
        yield _seen(now, "quorum", "quorum-lost", now.name, sentence)


def _witness(before: ClusterState, now: ClusterState) -> Iterator[Recorded]:
    old, new = before.witness, now.witness
    if old is None or new is None:
        return
    if old.host != new.host:
        if old.host:
            yield _seen(
                now, "quorum", "witness-removed", old.host, Message("QDevice {host} was removed.", host=old.host)
            )
        if new.host:
            yield _seen(now, "quorum", "witness-set-up", new.host, Message("QDevice {host} was set up.", host=new.host))
        return
    if not new.host or old.resting != new.resting:
        return
    had, has = dict(old.seen).get(now.local_node), dict(new.seen).get(now.local_node)
    if had is None or has is None or had.connected == has.connected:
        return
    host = new.host
    if has.connected:
        yield _seen(now, "quorum", "witness-here", host, Message("QDevice {host} is connected.", host=host))
    else:
        yield _seen(now, "quorum", "witness-gone", host, Message("QDevice {host} is disconnected.", host=host))


def _store(before: ClusterState, now: ClusterState) -> Iterator[Recorded]:
    old, new = before.store, now.store
    if old is None or new is None:
        return
    if old.writable != new.writable:
        code = "store-writable" if new.writable else "store-read-only"
        sentence = (
            Message("The configuration became writable.")
            if new.writable
            else Message("The configuration became read-only. {reason}", reason=new.reason)
        )
        yield Recorded("store", code, now.local_node, cut(sentence))
    if old.trouble != new.trouble:
        code = "store-trouble" if new.trouble else "store-well"
        yield Recorded("store", code, now.local_node, cut(new.trouble or Message("The configuration store recovered.")))


def _lock(path: str, kind: str, locks: set[str]) -> str:
    if path.count("/") != LOCKS.count("/"):
        return ""
    if kind == "removed":
        locks.discard(path)
        return "lock-freed"
    if path in locks:
        return ""
    locks.add(path)
    return "lock-taken"
