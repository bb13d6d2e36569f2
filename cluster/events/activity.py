"""Turns recorded events into the activity log: which of them people read, in which words, and how severe. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

from cluster.events import task_text
from cluster.events.causes import Placed
from cluster.events.observe import cut
from cluster.events.recorded import Recorded
from cluster.message import Message, joined, with_guest_name
from cluster.model import TaskState

GuestName = Callable[[int, str], str]  # a guest's ID and recorded name → the name that the reader may see

SEVERITIES = ("info", "warning", "error")
ERRORS = ("node-gone", "quorum-lost", "link-down", "store-read-only", "store-trouble", "engine-lost", "task-failed")
WARNINGS = ("started-unclean", "stopped", "node-removed", "cluster-left", "witness-gone", "alert-failed")
LOG_TAGS = ("ha", "web", "shell")  # of the cluster log: HA's decisions, sign-ins and node shells
USER_DOORS = ("api", "cli", "page", "mount")
SETTINGS = {
    r"user\.cfg": Message("Changed users, pools or permissions"),
    r"priv/shadow\.cfg": Message("Changed a password"),
    r"priv/token\.cfg": Message("Changed an API token"),
    r"priv/tfa\.cfg": Message("Changed two-factor authentication"),
    r"nodes/[^/]+/config": Message("Changed node options"),
    r"nodes/[^/]+/pveproxy-ssl\.pem": Message("Changed a node's certificate"),
    r"(?:priv/)?alerts\.cfg": Message("Changed the alert settings"),
    r"mapping/\w+\.cfg": Message("Changed the resource mappings"),
    r"domains\.cfg": Message("Changed the realms"),
    r"datacenter\.cfg": Message("Changed the datacenter options"),
    r"storage\.cfg": Message("Changed the storages"),
    r"(?:jobs|snapshot-schedules)\.cfg": Message("Changed the scheduled jobs"),
    r"replication\.cfg": Message("Changed the replication jobs"),
    r"ha/\w+\.cfg|priv/fence\.cfg": Message("Changed the HA configuration"),
    r"sdn/\w+\.cfg": Message("Changed the virtual networks"),
    r"firewall/\w+\.fw|nodes/[^/]+/host\.fw": Message("Changed the firewall"),
}
_SETTING = re.compile("(?:^|, )(?:" + "|".join(f"({path})" for path in SETTINGS) + ") was ")
_GUEST_FIREWALL = re.compile(r"(?:^|, )firewall/([0-9]{1,9})\.fw was ")
_GUEST_CONFIG = re.compile(r"/(?:qemu-server|lxc)/[0-9]+\.conf was ")
_HA_RESOURCE = re.compile(r"\b(?:vm|ct):([0-9]{1,9})\b")
_SETTING_TEXTS = tuple(SETTINGS.values())


def from_cluster_log(rows: Iterable[Mapping[str, Any]]) -> list[Placed]:
    """The cluster log's entries that no event covers."""
    return [Placed(row["node"], _logged(row)) for row in rows if row["tag"] in LOG_TAGS]


def _logged(row: Mapping[str, Any]) -> Recorded:
    sentence, vmid = cut(row["msg"]), 0
    if row["tag"] == "ha" and (found := _HA_RESOURCE.search(sentence)):
        vmid = int(found[1])
        sentence = joined([sentence[: found.start()], task_text.guest_label(vmid, ""), sentence[found.end() :]], "")
    return Recorded(
        "node",
        "log",
        row["tag"],
        sentence,
        user=row["user"],
        number=row["uid"],
        life=str(row["pid"]),
        time_s=float(row["time"]),
        vmid=vmid,
    )


def without_details(events: list[Placed]) -> list[Placed]:
    """Omits file operations, locks, delivered notifications, and the start and the alert of a task that has ended."""
    ended = {one.event.about for one in events if one.event.code in ("task-ended", "task-failed")}

    def is_detail(event: Recorded) -> bool:
        if event.code == "changed":
            return not setting_text(event)
        if event.code == "task-started":
            return event.about in ended
        if event.code == "alert-raised":
            return event.about.startswith("task-failed/")
        return event.kind == "lock" or event.code == "alert-sent"

    return [one for one in events if not is_detail(one.event)]


def setting_text(event: Recorded) -> str:
    """Words a user's change to a well-known file; empty for any other event."""
    if event.code != "changed" or event.door not in USER_DOORS:
        return ""
    if vmid := guest_id(event):
        return Message("Changed the firewall of {guest}", guest=task_text.guest_label(vmid, ""))
    if event.door != "api" and _GUEST_CONFIG.search(event.sentence):  # the API records a task or the changed keys
        return Message("Edited guest config files")
    # Adding or removing a user also writes the credentials, so the first entry of SETTINGS wins.
    numbers = [found.lastindex - 1 for found in _SETTING.finditer(event.sentence) if found.lastindex]
    return _SETTING_TEXTS[min(numbers)] if numbers else ""


def guest_id(event: Recorded) -> int:
    """Nodes of release 0.3.0 record only the UPID."""
    if event.code == "changed" and (found := _GUEST_FIREWALL.search(event.sentence)):
        return int(found[1])
    task = task_text.from_upid(event.about) if event.kind == "task" and not event.vmid else None
    return task_text.guest_id(task) if task else event.vmid


def severity(event: Recorded) -> str:
    if event.severity in SEVERITIES:
        return event.severity
    if event.code in ERRORS:
        return "error"
    has_warnings = event.code == "task-ended" and _status(event).startswith("WARNINGS")
    return "warning" if has_warnings or event.code in WARNINGS else "info"


def text(event: Recorded, guest_name: GuestName | None, *, with_paths: bool = True) -> str:
    vmid = guest_id(event)
    name = guest_name(vmid, event.guest_name) if vmid and guest_name else ""
    if task := _task(event):
        return task_text.sentence(replace(task, guest_name=name))
    return with_guest_name(event.sentence if with_paths else setting_text(event) or event.sentence, vmid, name)


def _task(event: Recorded) -> TaskState | None:
    task = task_text.from_upid(event.about) if event.kind == "task" else None
    end_s = None if event.code == "task-started" else int(event.time_s)
    return replace(task, end_time_s=end_s, status=_status(event), target=event.target) if task else None


def _status(event: Recorded) -> str:
    sentence = event.sentence
    return sentence.params.get("status", "") if isinstance(sentence, Message) else sentence.partition(" ended: ")[2]
