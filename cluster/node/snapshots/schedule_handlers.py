"""Handlers and permission checks for snapshot schedules.

A schedule can do only what its owner may, so every user with VM.Snapshot can create one.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from cluster.access import pools, user_cfg
from cluster.access.names import is_self_or_token
from cluster.control import snapshot_requests as requests
from cluster.control.snapshot_requests import ScheduleRow
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.events.task_text import guest_label
from cluster.formats.sections import Section, render, replaced
from cluster.health import releases
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.proposals import check_digest, propose
from cluster.node.snapshots.listing import SnapshotListing
from cluster.node.snapshots.scheduler import FAILED, failure_text
from cluster.node.snapshots.selection import Selection
from cluster.node.tasks.guest_names import guest_name
from cluster.replica.operations import AnyOperation, Write, digest_of
from cluster.replication.records import unchanged
from cluster.snapshots import schedules
from cluster.snapshots.schedules import KIND, PATH, SCHEDULES_MAX, Schedule

OWN_MAX = 10  # for a user without Sys.Modify, together with the user's tokens
PROBLEMS_MAX = 5


def _may_snapshot(rights: Rights, request: require.ForUser) -> None:
    rights.demand_active(request.user)
    if "VM.Snapshot" not in rights.capabilities(request.user)["vms"]:
        rights.demand(request.user, "/vms", "VM.Snapshot")


def _owns(user: str, section: Section) -> bool:
    return is_self_or_token(user, section.properties.get("owner", ""))


@dataclass(frozen=True)
class ScheduleHandlers:
    store: Store
    files: GuestFiles
    rights: Rights
    selection: Selection
    listing: SnapshotListing
    state: Callable[[], ClusterState | None]
    now_s: Callable[[], float]

    @handles(requests.SnapshotSchedules, require.active_user)
    async def list_schedules(self, request: requests.SnapshotSchedules) -> list[ScheduleRow]:
        taken = await self.listing.rows(request.user, self.files.ids())
        last_s = {row["schedule"]: row["snaptime"] for row in taken if not row["snapstate"]}
        is_auditor, rows = self.rights.may(request.user, "/", "Sys.Audit"), []
        for name in sorted(self.selection.schedules().sections):
            section = self.selection.schedules().sections.get(name)
            if section and (is_auditor or _owns(request.user, section)):
                rows.append(self._row(section, request.user, last_s.get(name)))
                await asyncio.sleep(0)  # each may cover thousands of guests
        return rows

    @handles(requests.CreateSnapshotSchedule, _may_snapshot)
    async def create(self, request: requests.CreateSnapshotSchedule) -> None:
        releases.require(self.state(), releases.SCHEDULES_SNAPSHOTS)

        def section() -> Section:
            existing, account = self.selection.schedules().sections, request.user.partition("!")[0]
            if request.id in existing:
                raise wrong_field("id", Message("is already used by another schedule"))
            own = sum(each.properties.get("owner", "").partition("!")[0] == account for each in existing.values())
            own_max = SCHEDULES_MAX if self.rights.may(request.user, "/", "Sys.Modify") else OWN_MAX
            for count, limit in ((len(existing), SCHEDULES_MAX), (own, own_max)):
                if count >= limit:
                    raise Conflict(Message("The limit of {limit} snapshot schedules is reached.", limit=limit))
            return self._changed(Section(KIND, request.id), request.values, request.user)

        await self._write(request.id, section, request.user)

    @handles(requests.UpdateSnapshotSchedule, _may_snapshot)
    async def update(self, request: requests.UpdateSnapshotSchedule) -> None:
        def section() -> Section:
            before = self._editable(request.id, request.user)
            check_digest(render([before]), request.digest)
            return self._changed(before, request.values, request.user)

        await self._write(request.id, section, request.user)

    @handles(requests.DeleteSnapshotSchedule, require.active_user)
    async def delete(self, request: requests.DeleteSnapshotSchedule) -> None:
        def nothing() -> None:
            self._editable(request.id, request.user)

        await self._write(request.id, nothing, request.user)

    async def _write(self, name: str, section: Callable[[], Section | None], user: str) -> None:
        def operations() -> list[AnyOperation]:
            tree = self.store.tree
            return [unchanged(tree, PATH), Write(PATH, replaced(tree.read(PATH) or b"", KIND, name, section()))]

        await propose(self.store, operations, user)

    def _editable(self, name: str, user: str) -> Section:
        section = self.selection.schedules().sections.get(name)
        if section is None or not _owns(user, section):
            self.rights.demand(user, "/", "Sys.Modify")
        if section is None:
            raise NotFound(Message("Snapshot schedule {name} does not exist.", name=name))
        return section

    def _changed(self, before: Section, given: Mapping[str, str], user: str) -> Section:
        old, now_s = before.properties, int(self.now_s())
        values = {"owner": user, "uid": secrets.token_hex(8), **schedules.changed(old, given)}
        if values["owner"] not in (user, old.get("owner")):
            raise wrong_field("owner", Message("must be you or the current owner"))
        if "since" not in values or any(values.get(key) != old.get(key) for key in ("schedule", "disable")):
            values["since"] = str(now_s)
        schedule = schedules.checked(after := Section(KIND, before.name, values))
        if schedule.enabled and schedule.event.next_after(now_s, None) is None:
            raise wrong_field("schedule", Message("This schedule never runs."))
        if not _owns(user, after):  # the editor must not gain the owner's privileges
            covered = (f"/vms/{each}" for each in self.selection.guests(schedule, self.files.ids()))
            self.rights.demand_on_each(user, ("/vms", *covered), "VM.Snapshot")
        if schedule.pool not in ("", old.get("pool")):
            self.rights.demand(user, f"/pool/{schedule.pool}", "VM.Snapshot", "Pool.Audit", one_is_enough=True)
            pools.pool(user_cfg.parse(self.files.read(user_cfg.PATH) or b""), schedule.pool)
        if both := schedule.guest_ids & schedule.excluded:
            raise wrong_field("exclude", Message("Guest {vmid} is both selected and excluded.", vmid=min(both)))
        named_before = set(before.listed("vmid"))
        for guest_id in sorted(each for each in schedule.guest_ids if str(each) not in named_before):
            self.rights.demand(user, f"/vms/{guest_id}", "VM.Snapshot")
            if guest_id not in self.files.ids():
                raise wrong_field("vmid", Message("Guest {vmid} does not exist.", vmid=guest_id))
            if obstacle := self.selection.obstacle(schedule, guest_id):
                raise wrong_field("vmid", joined([guest_label(guest_id, ""), obstacle], ": "))
        return after

    def _row(self, section: Section, user: str, last_s: int | None) -> ScheduleRow:
        schedule, problem = self.selection.schedules().valid.get(section.name), self.selection.problem(section.name)
        covered = self.selection.guests(schedule, self.files.ids()) if schedule else []
        visible = [each for each in covered if self.rights.may(user, f"/vms/{each}", "VM.Audit")]
        row = ScheduleRow(
            id=section.name,
            values={key: value for key, value in section.properties.items() if key in schedules.SETTINGS},
            digest=digest_of(render([section])),
            next_s=None,
            last_s=last_s,
            guests=len(visible),
            problems=[problem] if problem else [],
        )
        if schedule and schedule.enabled and not problem:
            row["next_s"] = schedule.event.next_after(int(self.now_s()), None)
            row["problems"] = self._problems(schedule, visible)
            if not covered:
                row["problems"].append(Message("Snapshot schedule {name} covers no guest.", name=schedule.name))
        return row

    def _problems(self, schedule: Schedule, guest_ids: list[int]) -> list[str]:
        """The failures of the last run, and those that the next one will have."""
        state = self.state()
        alerts = {each.key: each for each in state.alerts} if state else {}
        found = [releases.upgrade_needed(state, releases.SCHEDULES_SNAPSHOTS)]
        for guest_id in guest_ids:
            name = guest_name(self.store.tree, guest_id)
            if obstacle := self.selection.obstacle(schedule, guest_id):
                found.append(failure_text(schedule, guest_label(guest_id, name), obstacle))
            elif alert := alerts.get(f"{FAILED}/{guest_id}/{schedule.name}"):
                found.append(alert.named(name).sentence)
        found = [each for each in found if each]
        more = [Message("And {count} more.", count=len(found) - PROBLEMS_MAX)] if found[PROBLEMS_MAX:] else []
        return [*found[:PROBLEMS_MAX], *more]
