"""Finds the cause of an event: the nearest recorded event, of any node, that explains it. Pure.

Nothing is guessed. Events of one run of a daemon are compared by its monotonic clock, others by wall clock.
"""

from __future__ import annotations

import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from cluster.events import task_text
from cluster.events.recorded import Recorded
from cluster.message import Message, joined, listed

BEFORE_S, AFTER_S = 60.0, 5.0  # a cause may be recorded after its effect, because links are polled
TASK_S = 600.0
_ENDS = {"quorum-gained": "quorum-lost", "store-well": "store-trouble", "engine-back": "engine-lost"}


@dataclass(frozen=True, slots=True)
class Placed:
    """An event with the node that recorded it."""

    node: str
    event: Recorded

    @property
    def time_s(self) -> float:
        return self.event.time_s


class Past:
    """All events, sorted by time."""

    def __init__(self, events: Sequence[Placed]) -> None:
        self._events = sorted(events, key=lambda one: (one.time_s, one.node, one.event.number))
        self._times = [one.time_s for one in self._events]

    def near(self, at: Placed, before_s: float = BEFORE_S, after_s: float = AFTER_S) -> Iterator[Placed]:
        """Newest first."""
        first = bisect_left(self._times, at.time_s - before_s)
        last = bisect_right(self._times, at.time_s + after_s)
        return (one for one in reversed(self._events[first:last]) if one is not at)


def cause_of(at: Placed, past: Past) -> str:
    """A clause such as `because …`; empty if no recorded event explains it."""
    find = _BY_CODE.get(at.event.code)
    return joined([at.event.cause, find(at, past) if find is not None else ""], " – ")


# --- by what happened -------------------------------------------------------------------------------------------------


def _node_gone(at: Placed, past: Past) -> str:
    gone = at.event.about
    stopped_s = _stopped(gone, at, past)
    if stopped_s is not None:
        return Message("because its service was stopped at {time}", time=clock(stopped_s))
    for one in past.near(at):
        if one.event.code == "node-removed" and one.event.about == gone:
            return Message("because it was removed from the cluster at {time}", time=clock(one.time_s))
    down = _links_down(at, past)
    if down:
        return down
    for one in past.near(at, BEFORE_S, TASK_S):
        if one.node == gone and one.event.code == "started-unclean":
            return Message("because its service ended unexpectedly; it restarted at {time}", time=clock(one.time_s))
        if one.node == gone and one.event.code == "engine-lost":
            return Message("because its cluster engine failed: {reason}", reason=one.event.sentence)
    return ""


def _stopped(node: str, at: Placed, past: Past) -> float | None:
    """When the node's service was stopped, unless it had restarted since."""
    for one in past.near(at):
        if one.node == node and one.event.code in ("started", "started-unclean") and one.time_s <= at.time_s:
            return None
        if one.node == node and one.event.code == "stopped":
            return one.time_s
    return None


def _links_down(at: Placed, past: Past) -> str:
    """The links between the recording node and the lost node that were down at the time."""
    ends = {at.node, at.event.about}
    found: dict[int, tuple[float, str]] = {}
    settled: set[int] = set()
    for one in past.near(at):
        number = one.event.link
        if one.event.kind != "link" or number is None or {one.node, one.event.about} != ends or number in settled:
            continue
        if one.event.code == "link-up" and one.time_s <= at.time_s:
            settled.add(number)
        elif one.event.code == "link-down":
            found[number] = (one.time_s, one.node)  # the earliest, since newer ones come first
    if not found:
        return ""
    since_s, reporter = min(found.values())
    params = {"links": listed([str(number) for number in sorted(found)]), "node": at.node, "time": clock(since_s)}
    if len(found) == 1:
        cause = Message("because its link {links} to {node} was down since {time}", **params)
    else:
        cause = Message("because its links {links} to {node} were down since {time}", **params)
    return Message("{cause}, as reported by {node}", cause=cause, node=reporter)


def _node_here(at: Placed, past: Past) -> str:
    ends = {at.node, at.event.about}
    for one in past.near(at):
        if one.node == at.event.about and one.event.code in ("started", "started-unclean"):
            return Message("because its service started at {time}", time=clock(one.time_s))
        if one.event.code == "link-up" and {one.node, one.event.about} == ends:
            return Message("because link {link} came up at {time}", link=one.event.link, time=clock(one.time_s))
    return ""


def _quorum_changed(at: Placed, past: Past) -> str:
    code = "node-gone" if at.event.code == "quorum-lost" else "node-here"
    nodes = {one.event.about for one in _own(at, past) if one.event.code == code}
    return _membership_changed(sorted(nodes), code) if nodes else ""


def _membership_changed(nodes: Sequence[str], code: str) -> str:
    if len(nodes) == 1 and code == "node-gone":
        return Message("because {name} went offline", name=nodes[0])
    if len(nodes) == 1:
        return Message("because {name} came online", name=nodes[0])
    if code == "node-gone":
        return Message("because {names} went offline", names=listed(nodes))
    return Message("because {names} came online", names=listed(nodes))


def _read_only(at: Placed, past: Past) -> str:
    """Without a fault, the store is briefly read-only while the nodes agree on a new membership."""
    over: set[str] = set()
    moved = ""
    for one in _own(at, past):
        since_s = at.event.mono_s - one.event.mono_s
        if one.event.code in _ENDS and since_s >= 0:
            over.add(_ENDS[one.event.code])
        if one.event.code in over:
            continue
        if one.event.code in ("node-gone", "node-here") and 0 <= since_s <= AFTER_S:
            moved = moved or _membership_changed([one.event.about], one.event.code)
        if one.event.code == "quorum-lost":
            return Message("because quorum was lost at {time}", time=clock(one.time_s))
        if one.event.code == "store-trouble":
            return Message("because of this node's disk: {reason}", reason=one.event.sentence)
        if one.event.code == "engine-lost":
            return Message("because its cluster engine failed at {time}", time=clock(one.time_s))
    return moved


def _writable(at: Placed, past: Past) -> str:
    for one in _own(at, past):
        if one.event.code == "store-writable" and one.event.mono_s < at.event.mono_s:
            return ""  # older events explain that earlier one
        if one.event.code == "quorum-gained":
            return Message("because quorum was restored at {time}", time=clock(one.time_s))
        if one.event.code == "store-well":
            return Message("because its disk recovered")
    return ""


def _link_down(at: Placed, past: Past) -> str:
    peer = at.event.about
    stopped_s = _stopped(peer, at, past)
    if stopped_s is not None:
        return Message("because the service of {peer} was stopped at {time}", peer=peer, time=clock(stopped_s))
    for one in past.near(at):
        theirs = one.node == peer and one.event.code == "link-down" and one.event.about == at.node
        if theirs and one.event.link == at.event.link:
            return Message("{peer} also reported it down at {time}", peer=peer, time=clock(one.time_s))
    return ""


def _changed(at: Placed, past: Past) -> str:
    """For a change made by a workflow: the task that was running on that node."""
    if at.event.door != "workflow":
        return ""
    ended: set[str] = set()
    for one in past.near(at, TASK_S, 0.5):
        if one.node != at.event.by or one.event.kind != "task":
            continue
        if one.event.code != "task-started":
            if one.time_s < at.time_s - 0.5:
                ended.add(one.event.about)
        elif one.event.about not in ended:
            return Message(
                "because of the task {task} started by {user}", task=_task_name(one.event.about), user=one.event.user
            )
    return ""


def _task_failed(at: Placed, past: Past) -> str:
    task = task_text.from_upid(at.event.about)
    for one in past.near(at, min(BEFORE_S, at.time_s - task.start_time_s) if task else BEFORE_S, 1.0):
        if one.node == at.node and one.event.code == "quorum-lost":
            return Message("quorum was lost during the task, at {time}", time=clock(one.time_s))
        if one.node == at.node and one.event.code == "node-gone":
            node = one.event.about
            return Message("{node} went offline during the task, at {time}", node=node, time=clock(one.time_s))
    return ""


_BY_CODE: dict[str, Callable[[Placed, Past], str]] = {
    "node-gone": _node_gone,
    "node-here": _node_here,
    "quorum-lost": _quorum_changed,
    "quorum-gained": _quorum_changed,
    "store-read-only": _read_only,
    "store-writable": _writable,
    "link-down": _link_down,
    "changed": _changed,
    "task-failed": _task_failed,
}


# --- words ------------------------------------------------------------------------------------------------------------


def _own(at: Placed, past: Past) -> Iterator[Placed]:
    """Nearby events of the same run of the same daemon, by its monotonic clock."""
    for one in past.near(at):
        same = one.node == at.node and one.event.life == at.event.life
        if same and -AFTER_S <= at.event.mono_s - one.event.mono_s <= BEFORE_S:
            yield one


def _task_name(upid: str) -> str:
    parts = upid.split(":")
    return joined(parts[5:7]) if len(parts) > 6 else upid


def clock(time_s: float) -> str:
    return time.strftime("%H:%M:%S UTC", time.gmtime(time_s))
