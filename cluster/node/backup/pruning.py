"""Applies `prune-backups` to the backups on a storage."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Any

from cluster.backup import retention
from cluster.node.backup.archives import Archive
from cluster.node.backup.records import Records
from cluster.node.guests.tasks import Task
from cluster.storage.names import backed_up, place_of

Rows = list[dict[str, Any]]
WAITING = "Waiting for the lock of the restic repository."


def marked(backups: Rows, keep: str) -> Rows:
    """Adds a `mark` to each volume. Raises InvalidInput."""
    dated = (retention.Dated(each["name"], _group(each), each["made_s"], each["protected"]) for each in backups)
    marks = retention.marks(dated, retention.read_retention(keep), None)
    return [each | {"mark": marks[each["name"]]} for each in backups]


async def prune(
    task: Task, archive: Archive, records: Records, backups: Rows, keep: str, spared: Collection[str] = ()
) -> None:
    """`spared` are the backups just created, which would look old if the clock was set back."""
    names = [each["name"] for each in marked(backups, keep) if each["mark"] == "remove" and each["name"] not in spared]
    if archive.is_restic and names:
        names = await archive.do("remove", lambda _: task.log(WAITING), volumes=names)
    for name in names:
        if not archive.is_restic:
            await archive.do("free", name=name)
        task.log(f"Removed {archive.volid(name)}")
        await forget(task, archive, records, name)


async def prune_after(task: Task, archive: Archive, records: Records, created: Collection[str], keep: str) -> None:
    """Prune the backups of the guests that have these new ones."""
    guests = {backed_up(place_of(each).file)[:2] for each in created}
    listed = await archive.do("list", guest=next(iter(guests))[0] if len(guests) == 1 else None)
    await prune(
        task, archive, records, [each for each in listed if (each["guest"], each["kind"]) in guests], keep, created
    )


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
