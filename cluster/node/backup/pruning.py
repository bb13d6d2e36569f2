"""Applies `prune-backups` to the backups on a storage."""

from __future__ import annotations

import math
import time
from collections.abc import Collection
from dataclasses import replace
from typing import Any

from cluster.backup import retention
from cluster.node.ages import Ages
from cluster.node.backup.archives import Archive
from cluster.node.backup.records import Records
from cluster.node.guests.tasks import Task
from cluster.storage.names import backed_up, place_of

Rows = list[dict[str, Any]]
WAITING = "Waiting for the lock of the restic repository."


def observe(ages: Ages, storage: str, guest_id: int, backups: Rows, new: str) -> None:
    """Call this right after `new` was named by the clock, which may be corrected during the backup."""
    dates_s = {each["name"]: each["made_s"] for each in backups}
    ages.observe_dated(_scope(storage, guest_id), dates_s | {new: int(time.time())})


def marked(ages: Ages, storage: str, backups: Rows, keep: str) -> Rows:
    """Adds a `mark` to each volume. Raises InvalidInput."""
    shifts_s: dict[str, int] = {}
    for guest_id in {each["guest"] for each in backups}:
        shifts_s |= ages.shifts_s(_scope(storage, guest_id))
    dated = (
        retention.Dated(
            each["name"],
            _group(each),
            each["made_s"],
            each["protected"],
            shifts_s.get(each["name"], 0),
            bool(each["damaged"]),
        )
        for each in backups
    )
    marks = retention.marks(dated, retention.read_retention(keep), None, time.time())
    return [each | {"mark": marks[each["name"]]} for each in backups]


async def prune(
    task: Task, archive: Archive, records: Records, ages: Ages, backups: Rows, keep: str, spared: Collection[str] = ()
) -> None:
    """`spared` are the backups just created, which are kept even if another node's clock has dated a later one."""
    rows, read = marked(ages, archive.storage.name, backups, keep), set(spared)
    while not archive.is_restic and (unread := _displacing(rows) - read):
        read |= unread
        for each in (each for each in rows if each["name"] in unread):
            each["damaged"] = await archive.do("truncation", name=each["name"])
        rows = marked(ages, archive.storage.name, rows, keep)
    names = [each["name"] for each in rows if each["mark"] == "remove" and each["name"] not in spared]
    for each in rows:
        if each["damaged"]:
            task.log(f"{place_of(each['name']).file} does not count for the retention. {each['damaged']}")
    if archive.is_restic and names:
        names = await archive.do("remove", lambda _: task.log(WAITING), volumes=names)
    for name in names:
        if not archive.is_restic:
            await archive.do("free", name=name)
        task.log(f"Removed {archive.volid(name)}")
        await forget(task, archive, records, name)


async def prune_after(
    task: Task, archive: Archive, records: Records, ages: Ages, created: Collection[str], keep: str
) -> None:
    """Prune the backups of the guests that have these new ones."""
    guests = {backed_up(place_of(each).file)[:2] for each in created}
    listed = await archive.do("verified", guest=next(iter(guests))[0] if len(guests) == 1 else None)
    selected = [each for each in listed if (each["guest"], each["kind"]) in guests]
    await prune(task, archive, records, ages, selected, keep, created)


async def forget(task: Task, archive: Archive, records: Records, name: str) -> None:
    """If the guest's record names the removed backup, points it to the newest whole one on that storage."""
    guest_id = place_of(name).guest
    good = records.of(guest_id).good if guest_id else None
    if guest_id is None or good is None or good.volid != archive.volid(name):
        return
    whole = (each for each in await archive.do("list", guest=guest_id) if not each["damaged"])
    left = max(whole, key=lambda each: each["made_s"], default=None)
    now = left and replace(good, time=left["made_s"], volid=archive.volid(left["name"]), size=left["size"])
    await records.note(task, guest_id, good=now)


def _displacing(rows: Rows) -> set[str]:
    """The kept backups that are newer than a whole one of their guest that is to be removed."""
    whole = sorted((each for each in rows if not each["damaged"]), key=lambda each: each["made_s"], reverse=True)
    oldest_s = {_group(each): each["made_s"] for each in whole if each["mark"] == "remove"}
    kept = (each for each in whole if each["mark"] == "keep")
    return {each["name"] for each in kept if each["made_s"] >= oldest_s.get(_group(each), math.inf)}


def _scope(storage: str, guest_id: int | None) -> str:
    return f"backups/{guest_id}/{storage}"


def _group(backup: dict[str, Any]) -> str | None:
    guest_id, kind, when = backed_up(place_of(backup["name"]).file)
    return f"{kind}/{guest_id}" if guest_id and backup["name"].endswith(f"{when}.{backup['format']}") else None
