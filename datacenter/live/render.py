"""Changes as HTML: the fragments that every open page is sent, out-of-band pieces with the ids they replace.

The same templates make a page's first rendering. A page ignores fragments for what it does not show. What changed is
found by comparing two pictures, so that a row is touched only when something in it is different.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import msgspec
from django.template.loader import render_to_string
from django.utils.functional import Promise

from cluster.control.check_requests import CheckProgress
from cluster.model import Change, NodeState, StoreState, TaskState, runs
from datacenter.live.picture import Picture
from datacenter.live.send_queue import Fragments
from datacenter.membership import link_cells, topology, words
from datacenter.pages import shown
from datacenter.storage.filling import fullest
from datacenter.tasks.log import Line

# What depends on which nodes there are, the quorum and the configuration: replaced whole when one of these changes.
ABOUT_THE_CLUSTER = (
    "shell/_simulated.html",
    "shell/_read_only.html",
    "shell/_lowered.html",
    "shell/_availability.html",
    "shell/_filling.html",
    "shell/_configuration_fault.html",
    "membership/_link_trial.html",
    "membership/_status.html",
    "membership/_quorum.html",
    "membership/_witness.html",
    "membership/_nodes.html",
    "membership/_link_states.html",
    "membership/_topology.html",
)
CONFIGURATION = "@config"  # what the page of the configuration says it is about; no node has such a name
EVENTS = "@events"  # likewise, the page of events
STORAGES = "@storages"  # and the page of storages
MACHINES = "@machines"  # and the page of virtual machines
# Types of tasks.
FOR_MACHINES = ("bridge", "srvreload", "netrollout", "reloadnetworkall", "download", "imgcopy", "imgdel")
MESSAGE_CHARS = 40_000  # a fragment larger than that travels alone
TASKS_FOLLOWED = 5  # an open task window is about one of the newest


@dataclass(frozen=True, slots=True)
class Flow:
    """Whether changes arrive. `reason` is a sentence when they do not; `since_s` (unix) is when that began."""

    live: bool
    since_s: float
    reason: str | Promise = ""


def everything(picture: Picture, flow: Flow) -> tuple[str, ...]:
    """All there is, for a page whose state is unknown or old."""
    parts = Parts(picture)
    parts.add("live/_flow.html", flow=flow)
    _whole(parts, picture)
    parts.add("tasks/_list.html", "tasks/_running.html")
    followed = [task for task in picture.tasks if _is_followed(task, picture)]
    for task in followed[:TASKS_FOLLOWED]:
        parts.add("tasks/_status.html", "tasks/_stop.html", task=task)
    return parts.messages(whole=True)


def nothing_new(picture: Picture, flow: Flow) -> tuple[str, ...]:
    """For a page that shows all there is."""
    parts = Parts(picture)
    parts.add("live/_flow.html", flow=flow)
    return parts.messages(whole=True)


def difference(before: Picture, now: Picture, changes: Sequence[Change], told: int = 0) -> Fragments:
    """What a page that shows `before` needs to show `now`, after these changes; `told` is the change that pages last
    heard of. The moment it tells of is the first change's: who waited longest counts."""
    first_s = min((change.at_s for change in changes if change.at_s), default=now.at_s)
    parts = Parts(replace(now, at_s=first_s), told)
    about = {(change.topic, _subject(change)): change for change in changes}
    for change in about.values():
        if change.topic in _BY_TOPIC:
            _BY_TOPIC[change.topic](parts, before, now, change.value or {})
    arrived = frozenset({EVENTS} if any(change.topic == "event" for change in changes) else ())
    changed = arrived.union(_what_differs(before, now))
    state_changed = (
        not changed.isdisjoint((CONFIGURATION, EVENTS, MACHINES, STORAGES))
        or any(change.topic in ("cluster", "log") for change in changes)
        or [(task.upid, task.status) for task in before.tasks] != [(task.upid, task.status) for task in now.tasks]
    )
    return Fragments(parts.messages(), changed, metrics_only=not state_changed)


def _subject(change: Change) -> str:
    """Of several changes of one thing the last one tells all."""
    value = change.value if isinstance(change.value, dict) else {}
    return str(value.get({"node": "name", "check": "id"}.get(change.topic, "upid"), ""))


def news(picture: Picture, changed: frozenset[str], page: str) -> tuple[str, ...]:
    """For a page that is about `page`."""
    return node_page(picture, page) if page in changed else ()


def node_page(picture: Picture, name: str) -> tuple[str, ...]:
    """Tells the page that is about `name` that it may have something to fetch."""
    parts = Parts(picture)
    if name in (STORAGES, MACHINES):
        parts.add("live/_store_changed.html")
    elif name == CONFIGURATION:
        parts.add("configs/_revision.html", "live/_store_changed.html")
    elif name == EVENTS:
        parts.add("events/_arrived.html", "live/_store_changed.html", "summary/_events_arrived.html")
    return parts.unmarked()


def task_window(picture: Picture, upid: str) -> tuple[str, ...]:
    """How a task stands, for a page that begins to show it."""
    task, parts = picture.task(upid), Parts(picture)
    if task is not None and _is_followed(task, picture):
        parts.add("tasks/_status.html", "tasks/_stop.html", task=task)
    return parts.unmarked()


def flow(state: Flow) -> Fragments:
    return Fragments((render_to_string("live/_flow.html", {"flow": state, "pushed": True}),))


def pulse() -> str:
    """Says nothing but that the socket lives."""
    return render_to_string("live/_pulse.html")


def log_lines(upid: str, lines: list[Line]) -> str:
    """Lines to add to a task window's log."""
    return render_to_string("tasks/_log_added.html", {"upid": upid, "lines": lines})


def findings(check: CheckProgress) -> str:
    """What a check has found so far, for a page that begins to show it."""
    return render_to_string("membership/_findings.html", {"check": check, "pushed": True})


def whole_log(upid: str, lines: list[Line]) -> str:
    """A task window's log from its beginning."""
    return render_to_string("tasks/_log.html", {"upid": upid, "lines": lines, "pushed": True})


class Parts:
    """The fragments of one change, rendered from one picture, in messages of a size that sockets take."""

    def __init__(self, picture: Picture, told: int = 0) -> None:
        self._picture, self._told = picture, told
        self._context = {**shown(picture), "pushed": True}
        self._parts: dict[tuple[str, tuple[int, ...]], str] = {}
        self._asked: list[dict[str, Any]] = []

    def add(self, *templates: str, **more: Any) -> None:
        """Each is rendered once, however many changes ask for it."""
        self._asked.append(more)  # what is alive keeps its id
        about = tuple(id(value) for value in more.values())
        for template in templates:
            if (template, about) not in self._parts:
                self._parts[template, about] = render_to_string(template, {**self._context, **more})

    def messages(self, whole: bool = False) -> tuple[str, ...]:
        """Each ends with the mark: which change it belongs to and which one came before, so that the page knows
        when it missed one. None when nothing was added."""
        mark = {**self._context, "told": self._told, "whole": whole}
        return tuple(
            message + render_to_string("live/_mark.html", {**mark, "part": part})
            for part, message in enumerate(self.unmarked())
        )

    def unmarked(self) -> tuple[str, ...]:
        """What is not about a change but about now: a page takes it in whatever came before."""
        return packed(self._parts.values())


def packed(fragments: Iterable[str]) -> tuple[str, ...]:
    """Fragments joined into messages of a size that sockets accept."""
    messages: list[str] = []
    for fragment in fragments:
        if not messages or len(messages[-1]) + len(fragment) > MESSAGE_CHARS:
            messages.append(fragment)
        else:
            messages[-1] += fragment
    return tuple(messages)


# --- by topic ---------------------------------------------------------------------------------------------------------


def _cluster(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    _whole(parts, now)


def _whole(parts: Parts, now: Picture) -> None:
    parts.add(*ABOUT_THE_CLUSTER, "nodes/_local_fingerprint.html")


def _node(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    old, new = before.cluster.node(str(value.get("name"))), now.cluster.node(str(value.get("name")))
    if new is None:
        return
    if old is None or _bare(old) != _bare(new):
        parts.add("membership/_node_state.html", node=new)
        parts.add("membership/_status.html", "membership/_quorum.html", "nodes/_local_fingerprint.html")
        parts.add("shell/_read_only.html")
    if old is None or old.sample != new.sample:
        parts.add("membership/_node_readings.html", node=new)
    if fullest([old] if old else []) != fullest([new]):
        parts.add("shell/_filling.html")
    if old is None or runs(old.machines) != runs(new.machines) or old.online != new.online:
        parts.add("membership/_node_guests.html", node=new)
    if old is None or topology.looks_different(old, new):
        parts.add("membership/_topology.html")
    if old is None or old.link_states != new.link_states:
        parts.add("membership/_status.html")
    for cell in link_cells.changed(before.cluster, now.cluster, new.name, words.link_numbers(now.cluster)):
        parts.add("membership/_link_cell.html", cell=cell)


def _task(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    task, known = now.task(str(value.get("upid"))), before.task(str(value.get("upid")))
    if task is None:
        return
    if _is_followed(task, now):
        parts.add("tasks/_status.html", "tasks/_stop.html", task=task)
    if known is not None and (known.end_time_s is None) == (task.end_time_s is None):
        parts.add("tasks/_row.html", task=task)
        parts.add("tasks/_running.html")
    else:
        parts.add("tasks/_list.html", "tasks/_running.html")


def _is_followed(task: TaskState, picture: Picture) -> bool:
    """A window about another node's task asks that node, which knows more of it than is told here."""
    return task.node == picture.cluster.local_node


def _store(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    """Its revision rises with every write and no page shows it; whether it can be written does matter."""
    old, new = before.cluster.store, now.cluster.store
    if old is None or new is None or _about(old) != _about(new):
        parts.add("membership/_status.html", "membership/_quorum.html", "shell/_read_only.html")


def _about(store: StoreState) -> tuple[bool, str, str, tuple[str, ...]]:
    return store.writable, store.reason, store.trouble, store.lagging


def _log(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    """What was logged is not for everybody to see: a page that shows the log asks for it."""
    parts.add("live/_log_mark.html")


def _check(parts: Parts, before: Picture, now: Picture, value: dict[str, Any]) -> None:
    """Whole each time: a page that missed one is right again with the next."""
    parts.add("membership/_findings.html", check=msgspec.convert(value, CheckProgress))


_BY_TOPIC = {"check": _check, "cluster": _cluster, "node": _node, "task": _task, "store": _store, "log": _log}


def _what_differs(before: Picture, now: Picture) -> Iterator[str]:
    if before.cluster.nodes is not now.cluster.nodes:
        known = {node.name: node for node in before.cluster.nodes}
        yield from (node.name for node in now.cluster.nodes if known.get(node.name) != node)
    if _work(before) != _work(now):
        yield from (STORAGES, MACHINES)
    if before.cluster.store != now.cluster.store:
        yield from (CONFIGURATION, STORAGES, MACHINES)
        return
    if list(map(_stored, before.cluster.nodes)) != list(map(_stored, now.cluster.nodes)):
        yield STORAGES
    if list(map(_run, before.cluster.nodes)) != list(map(_run, now.cluster.nodes)):
        yield MACHINES


def _stored(node: NodeState) -> tuple[Any, ...]:
    """A node's storages as a page shows them: what fills by less than that is no news."""
    return node.name, node.online, [
        (one.name, one.reason, one.total, one.used * 1000 // max(1, one.total)) for one in node.storages
    ]  # fmt: skip


def _run(node: NodeState) -> tuple[Any, ...]:
    """Which machines run, and how."""
    return node.name, node.online, node.no_machines, node.emulates, runs(node.machines), node.waiting


def _work(picture: Picture) -> list[tuple[str, float | None]]:
    """Which tasks there are about machines, their bridges and images, and which of them have ended."""
    return [(task.upid, task.end_time_s) for task in picture.tasks if task.id.isdecimal() or task.type in FOR_MACHINES]


def _bare(node: NodeState) -> tuple[Any, ...]:
    """All but the figures that change every second."""
    return (node.online, node.since_s, node.votes, node.links, node.address, node.local, node.fingerprint)
