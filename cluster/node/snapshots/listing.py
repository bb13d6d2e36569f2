"""Lists the snapshots of all guests from this node's copy of the store."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable

from cluster.control.snapshot_requests import OLD_DAYS, SnapshotRow
from cluster.guests import snapshots
from cluster.node.guests.config.files import path_of
from cluster.node.guests.status.listing import name_of
from cluster.node.snapshots.selection import Selection

DESCRIPTION_MAX = 200
TIME_MAX_S = 1 << 35  # a later time from an edited config could not be displayed


class SnapshotListing:
    def __init__(self, selection: Selection, now_s: Callable[[], float]) -> None:
        self._selection, self._files, self._now_s = selection, selection.files, now_s
        # By guest ID: its node and config file, and its rows with the identity of their schedules
        self._parsed: dict[int, tuple[tuple[str, bytes], list[tuple[SnapshotRow, str]]]] = {}
        self._with_snapshots = self._files.cached(lambda: set(self._files.containing("snaptime", own_only=False)))

    async def rows(self, user: str, among: Iterable[int], *, only_old: bool = False) -> list[SnapshotRow]:
        """Those that the user may see, oldest first."""
        candidates, found = self._with_snapshots(), list[SnapshotRow]()
        self._parsed = {guest_id: each for guest_id, each in self._parsed.items() if guest_id in candidates}
        active = {each.identity: each for each in self._selection.schedules().valid.values() if each.enabled}
        old_s = self._now_s() - OLD_DAYS * 86400
        for guest_id in candidates.intersection(among):
            rows = [each for each in await self._of_guest(guest_id) if not only_old or each[0]["snaptime"] < old_s]
            if not rows or not self._selection.rights.may(user, f"/vms/{guest_id}", "VM.Audit"):
                continue
            creators = (active[each] for each in active.keys() & {identity for _, identity in rows})
            names = {each.identity: each.name for each in creators if self._selection.guests(each, [guest_id])}
            for row, identity in rows:
                is_old = identity not in names and row["snaptime"] < old_s
                if is_old or not only_old:
                    found.append({**row, "schedule": names.get(identity, ""), "old": int(is_old)})
        return sorted(found, key=lambda row: (row["snaptime"], row["vmid"], row["name"]))

    async def _of_guest(self, guest_id: int) -> list[tuple[SnapshotRow, str]]:
        if (known := self._parsed.get(guest_id)) and known[0] == self._source(guest_id):
            return known[1]
        await asyncio.sleep(0)  # parsing a thousand configs would stall the daemon
        if (source := self._source(guest_id)) is None:
            return []
        guest, rows = self._files.find(guest_id), []
        for name, values in guest.config.snapshots.items():
            row = SnapshotRow(
                vmid=guest_id,
                type=guest.kind.value,
                node=guest.node,
                guest=name_of(guest_id, guest.kind, guest.config.main),
                name=name,
                snaptime=min(max(int(values.get("snaptime", 0)), 0), TIME_MAX_S),
                description=values.get("description", "")[:DESCRIPTION_MAX],
                vmstate=int("vmstate" in values),
                snapstate=values.get("snapstate", ""),
                schedule="",
                old=0,
            )
            rows.append((row, snapshots.schedule_of(name, values)))
        self._parsed[guest_id] = (source, rows)
        return rows

    def _source(self, guest_id: int) -> tuple[str, bytes] | None:
        place = self._files.ids().get(guest_id)
        return None if place is None else (place[0], self._files.read(path_of(*place, guest_id)) or b"")
