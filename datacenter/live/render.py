"""Renders changes as the out-of-band HTML fragments that are broadcast to every page with Sys.Audit.

A page includes the same templates when it is first rendered, and ignores fragments whose ID it lacks. Two snapshots are
compared so that only the elements that differ are sent.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import Any

import msgspec
from django.template.loader import render_to_string
from django.utils.functional import Promise

from cluster.control.check_requests import CheckProgress
from cluster.model import Change, NodeState, StoreState, TaskState, runs
from datacenter.live.send_queue import Fragments
from datacenter.live.snapshot import Snapshot
from datacenter.membership import link_cells, topology, words
from datacenter.pages import cluster_context
from datacenter.storage.filling import fullest
from datacenter.tasks.log import Line

# These depend on the membership, the quorum or the configuration, and are all rendered when one of them changes.
CLUSTER_TEMPLATES = (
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
    "nodes/_local_fingerprint.html",
)
# The subjects that a page can name in `data-about-node`. No node's name begins with @.
CONFIGURATION, EVENTS, STORAGES, MACHINES = "@config", "@events", "@storages", "@machines"
CEPH = "@ceph"
_SUBJECT_OF_TOPIC = {"event": EVENTS, "ceph": CEPH}  # changes that are not part of the snapshot
GUEST_TASK_TYPES = ("bridge", "srvreload", "netrollout", "reloadnetworkall", "download", "imgcopy", "imgdel")
MESSAGE_CHARS_MAX = 40_000  # a larger fragment is sent alone
TASK_WINDOWS_MAX = 5  # an open task window usually shows one of the newest tasks


@dataclass(frozen=True, slots=True)
class FeedStatus:
    """Whether changes are arriving, since when (Unix time), and the reason if they are not."""

    live: bool
    since_s: float
    reason: str | Promise = ""


def full_update(snapshot: Snapshot, status: FeedStatus) -> tuple[str, ...]:
    """Every fragment, for a page whose state is unknown or outdated."""
    fragments = FragmentSet(snapshot)
    fragments.add("live/_flow.html", feed_status=status)
    fragments.add(*CLUSTER_TEMPLATES)
    fragments.add("tasks/_list.html", "tasks/_running.html")
    followed = [task for task in snapshot.tasks if _is_local(task, snapshot)]
    for task in followed[:TASK_WINDOWS_MAX]:
        fragments.add("tasks/_status.html", "tasks/_stop.html", task=task)
    return fragments.messages(whole=True)


def up_to_date(snapshot: Snapshot, status: FeedStatus) -> tuple[str, ...]:
    """Only the feed's status and the sequence number, for a page that needs no fragments."""
    fragments = FragmentSet(snapshot)
    fragments.add("live/_flow.html", feed_status=status)
    return fragments.messages(whole=True)


def difference(before: Snapshot, now: Snapshot, changes: Sequence[Change], previous: int = 0) -> Fragments:
    """Update a page from `before` to `now`. `previous` is the number of the last change that was sent to pages. The
    timestamp is that of the oldest change, so that latency measurements include the batching."""
    first_s = min((change.at_s for change in changes if change.at_s), default=now.at_s)
    fragments = FragmentSet(replace(now, at_s=first_s), previous)
    # Fragments are rendered from `now`, so only the last change of each object matters.
    for change in {(change.topic, _object_id(change)): change for change in changes}.values():
        _add_change(fragments, before, now, change)
    announced = {_SUBJECT_OF_TOPIC[change.topic] for change in changes if change.topic in _SUBJECT_OF_TOPIC}
    changed = frozenset(_changed_subjects(before, now)) | announced
    state_changed = (
        not changed.isdisjoint((CONFIGURATION, EVENTS, MACHINES, STORAGES))
        or any(change.topic in ("cluster", "log") for change in changes)
        or [(task.upid, task.status) for task in before.tasks] != [(task.upid, task.status) for task in now.tasks]
    )
    return Fragments(fragments.messages(), changed, metrics_only=not state_changed)


def _object_id(change: Change) -> str:
    value = change.value if isinstance(change.value, dict) else {}
    return str(value.get({"node": "name", "check": "id"}.get(change.topic, "upid"), ""))


def notice_if_changed(snapshot: Snapshot, changed: frozenset[str], subject: str) -> tuple[str, ...]:
    return change_notice(snapshot, subject) if subject in changed else ()


def change_notice(snapshot: Snapshot, name: str) -> tuple[str, ...]:
    """Trigger a reload on a page whose subject is `name`."""
    fragments = FragmentSet(snapshot)
    if name in (STORAGES, MACHINES):
        fragments.add("live/_store_changed.html")
    elif name == CONFIGURATION:
        fragments.add("configs/_revision.html", "live/_store_changed.html")
    elif name == EVENTS:
        fragments.add("events/_arrived.html", "live/_store_changed.html", "summary/_events_arrived.html")
    return fragments.unsequenced()


def task_window(snapshot: Snapshot, upid: str) -> tuple[str, ...]:
    """The current status of a task whose window has just opened."""
    task, fragments = snapshot.task(upid), FragmentSet(snapshot)
    if task is not None and _is_local(task, snapshot):
        fragments.add("tasks/_status.html", "tasks/_stop.html", task=task)
    return fragments.unsequenced()


def feed_status(status: FeedStatus) -> Fragments:
    return Fragments((render_to_string("live/_flow.html", {"feed_status": status, "pushed": True}),))


def heartbeat() -> str:
    return render_to_string("live/_pulse.html")


def log_lines(upid: str, lines: list[Line]) -> str:
    return render_to_string("tasks/_log_added.html", {"upid": upid, "lines": lines})


def findings(check: CheckProgress) -> str:
    return render_to_string("membership/_findings.html", {"check": check, "pushed": True})


def whole_log(upid: str, lines: list[Line]) -> str:
    return render_to_string("tasks/_log.html", {"upid": upid, "lines": lines, "pushed": True})


class FragmentSet:
    """Collects fragments that are rendered from one snapshot."""

    def __init__(self, snapshot: Snapshot, previous: int = 0) -> None:
        self._picture, self._told = snapshot, previous
        self._context = {**cluster_context(snapshot), "pushed": True}
        self._rendered: dict[tuple[str, tuple[int, ...]], str] = {}
        self._retained: list[dict[str, Any]] = []

    def add(self, *templates: str, **more: Any) -> None:
        """Each template is rendered once for the same objects, however many changes require it."""
        self._retained.append(more)  # id() is unique only while the object is alive
        identity = tuple(id(value) for value in more.values())
        for template in templates:
            if (template, identity) not in self._rendered:
                self._rendered[template, identity] = render_to_string(template, {**self._context, **more})

    def messages(self, whole: bool = False) -> tuple[str, ...]:
        """Each message ends with its change's number and the previous one, so the page detects gaps and duplicates."""
        mark = {**self._context, "previous": self._told, "whole": whole}
        return tuple(
            message + render_to_string("live/_mark.html", {**mark, "part": part})
            for part, message in enumerate(self.unsequenced())
        )

    def unsequenced(self) -> tuple[str, ...]:
        """Messages without a number, which the page always applies."""
        return pack(self._rendered.values())


def pack(fragments: Iterable[str]) -> tuple[str, ...]:
    """Fragments joined into messages of a size that sockets accept."""
    messages: list[str] = []
    for fragment in fragments:
        if not messages or len(messages[-1]) + len(fragment) > MESSAGE_CHARS_MAX:
            messages.append(fragment)
        else:
            messages[-1] += fragment
    return tuple(messages)


def _add_change(fragments: FragmentSet, before: Snapshot, now: Snapshot, change: Change) -> None:
    match change.topic:
        case "cluster":
            fragments.add(*CLUSTER_TEMPLATES)
        case "node":
            _add_node(fragments, before, now, _object_id(change))
        case "task":
            _add_task(fragments, before, now, _object_id(change))
        case "store" if _health_differs(before.cluster.store, now.cluster.store):
            fragments.add("membership/_status.html", "membership/_quorum.html", "shell/_read_only.html")
        case "log":  # entries depend on the user's privileges, so each page requests its own
            fragments.add("live/_log_mark.html")
        case "check":  # always complete, so a missed update does no harm
            fragments.add("membership/_findings.html", check=msgspec.convert(change.value or {}, CheckProgress))


def _add_node(fragments: FragmentSet, before: Snapshot, now: Snapshot, name: str) -> None:
    old, new = before.cluster.node(name), now.cluster.node(name)
    if new is None:
        return
    if old is None or _membership_state(old) != _membership_state(new):
        fragments.add("membership/_node_state.html", node=new)
        fragments.add("membership/_status.html", "membership/_quorum.html", "nodes/_local_fingerprint.html")
        fragments.add("shell/_read_only.html")
    if old is None or old.sample != new.sample:
        fragments.add("membership/_node_readings.html", node=new)
    if fullest([old] if old else []) != fullest([new]):
        fragments.add("shell/_filling.html")
    if old is None or runs(old.machines) != runs(new.machines) or old.online != new.online:
        fragments.add("membership/_node_guests.html", node=new)
    if old is None or topology.looks_different(old, new):
        fragments.add("membership/_topology.html")
    if old is None or old.link_states != new.link_states:
        fragments.add("membership/_status.html")
    for cell in link_cells.changed(before.cluster, now.cluster, new.name, words.link_numbers(now.cluster)):
        fragments.add("membership/_link_cell.html", cell=cell)


def _add_task(fragments: FragmentSet, before: Snapshot, now: Snapshot, upid: str) -> None:
    task, known = now.task(upid), before.task(upid)
    if task is None:
        return
    if _is_local(task, now):
        fragments.add("tasks/_status.html", "tasks/_stop.html", task=task)
    if known is not None and (known.end_time_s is None) == (task.end_time_s is None):
        fragments.add("tasks/_row.html", task=task)
        fragments.add("tasks/_running.html")
    else:
        fragments.add("tasks/_list.html", "tasks/_running.html")


def _is_local(task: TaskState, snapshot: Snapshot) -> bool:
    """The window of another node's task polls that node, which has the details."""
    return task.node == snapshot.cluster.local_node


def _health_differs(old: StoreState | None, new: StoreState | None) -> bool:
    """Ignores the revision, which rises with every write and appears in no broadcast fragment."""
    health = attrgetter("writable", "reason", "trouble", "lagging")
    return old is None or new is None or health(old) != health(new)


def _changed_subjects(before: Snapshot, now: Snapshot) -> Iterator[str]:
    if before.cluster.nodes is not now.cluster.nodes:
        known = {node.name: node for node in before.cluster.nodes}
        yield from (node.name for node in now.cluster.nodes if known.get(node.name) != node)
    if _guest_tasks(before) != _guest_tasks(now):
        yield from (STORAGES, MACHINES)
    if before.cluster.store != now.cluster.store:
        yield from (CONFIGURATION, STORAGES, MACHINES)
        return
    if list(map(_storage_state, before.cluster.nodes)) != list(map(_storage_state, now.cluster.nodes)):
        yield STORAGES
    if list(map(_guest_state, before.cluster.nodes)) != list(map(_guest_state, now.cluster.nodes)):
        yield MACHINES


def _storage_state(node: NodeState) -> tuple[Any, ...]:
    """Usage is rounded to the 0.1 % that pages display, so that smaller changes cause no reload."""
    storages = [(one.name, one.reason, one.total, one.used * 1000 // max(1, one.total)) for one in node.storages]
    return node.name, node.online, storages


def _guest_state(node: NodeState) -> tuple[Any, ...]:
    return node.name, node.online, node.no_machines, node.emulates, runs(node.machines), node.waiting


def _guest_tasks(snapshot: Snapshot) -> list[tuple[str, float | None]]:
    """The tasks that affect guests, their bridges or their images, with their end times."""
    return [
        (task.upid, task.end_time_s) for task in snapshot.tasks if task.id.isdecimal() or task.type in GUEST_TASK_TYPES
    ]


def _membership_state(node: NodeState) -> tuple[Any, ...]:
    return (node.online, node.since_s, node.votes, node.links, node.address, node.local, node.fingerprint)
