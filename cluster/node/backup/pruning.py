"""Applies `prune-backups` to the backups on a storage."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from cluster.backup import retention
from cluster.node.backup.archives import Archive
from cluster.node.backup.records import Records
from cluster.node.guests.tasks import Task
from cluster.storage.names import backed_up, place_of

Rows = list[dict[str, Any]]


def marked(backups: Rows, keep: str) -> Rows:
    """Adds a `mark` to each volume. Raises InvalidInput."""
    dated = (retention.Dated(each["name"], _group(each), each["made_s"], each["protected"]) for each in backups)
    marks = retention.marks(dated, retention.read_retention(keep), None)
    return [each | {"mark": marks[each["name"]]} for each in backups]


async def prune(task: Task, archive: Archive, records: Records, backups: Rows, keep: str, spared: str = "") -> None:
    """`spared` is the backup just created, which would look old if the clock was set back."""
    for each in marked(backups, keep):
        if each["mark"] == "remove" and each["name"] != spared:
            await archive.do("free", name=each["name"])
            task.log(f"Removed {archive.volid(each['name'])}")
            await forget(task, archive, records, each["name"])


async def forget(task: Task, archive: Archive, records: Records, name: str) -> None:
    """If the guest's record names the removed backup, points it to the newest remaining one on that storage."""
    guest_id = place_of(name).guest
    good = records.of(guest_id).good if guest_id else None
    if guest_id is None or good is None or good.volid != archive.volid(name):
        return
    left = max(await archive.do("list", guest=guest_id), key=lambda each: each["made_s"], default=None)
    now = left and replace(good, time=left["made_s"], volid=archive.volid(left["name"]), size=left["size"])
    await records.note(task, guest_id, good=now)


def _group(backup: dict[str, Any]) -> str | None:
    guest_id, kind, when = backed_up(place_of(backup["name"]).file)
    return f"{kind}/{guest_id}" if guest_id and backup["name"].endswith(f"{when}.{backup['format']}") else None
