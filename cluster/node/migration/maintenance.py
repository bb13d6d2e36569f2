"""Maintenance mode: migrate a node's guests away, accept no others, and migrate them back afterwards.

Each guest migrates in its own task, in startup order. No VM is powered off, and containers are restarted only on
request.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

import msgspec

from cluster import codec
from cluster.availability.files import Files
from cluster.availability.reservations import Purpose
from cluster.availability.resources import guest_of
from cluster.availability.settings import MAX_WORKERS
from cluster.control.migration_requests import Blocker, PlannedMigration
from cluster.deadline import time_limit
from cluster.errors import Conflict, Forbidden, QuireError, TaskFailed
from cluster.guests import placement
from cluster.guests.foreign_data import Loss
from cluster.guests.keys import Kind
from cluster.guests.migration import Host, Migrant, Plan
from cluster.guests.routes import Hindrance
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.guests.runtime.bulk_actions import start_order
from cluster.node.guests.status.listing import whole
from cluster.node.guests.tasks import Task, Tasks
from cluster.node.migration.calls import call
from cluster.node.migration.departure import AT_ONCE, Departure
from cluster.node.migration.messages import SendBack
from cluster.node.migration.planning import Planning, Wish
from cluster.node.peer_lines import OpenLine
from cluster.node.signals import AsyncSignal
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import Mkdir, Remove, Write
from cluster.replica.tree import Tree

MOVE_S, STOP_S = 48 * 3600.0, 120.0

NO_RESTART = Hindrance(Message("A running container requires a restart migration."))
COMPANION_STAYS = Hindrance(Message("An HA rule keeps the guest with another one that cannot migrate."))

Move = Callable[[], Awaitable[None]]


class Noted(msgspec.Struct, frozen=True):
    """`nodes/<node>/maintenance`: the guests to migrate back, and whether the node accepts guests again."""

    guests: tuple[int, ...] = ()
    ending: bool = False


def path_of(node: str) -> str:
    return f"nodes/{node}/maintenance"


def noted_for(tree: Tree, node: str) -> Noted | None:
    data = tree.read(path_of(node))
    try:
        return None if data is None else msgspec.json.decode(data, type=Noted)
    except (msgspec.MsgspecError, ValueError):
        return Noted()  # a hand-written file also enables maintenance mode


@dataclass(frozen=True, slots=True)
class Selection:
    """The guests to migrate besides running VMs. Those in `may_stay` cause no failure if they have no target.

    With `for_removal`, an HA rule that names only this node is ignored, because it is removed with the node."""

    stopped: bool = False
    restart: bool = False
    may_stay: Collection[int] = ()
    for_removal: bool = False

    @property
    def purpose(self) -> Purpose:
        return Purpose.REMOVAL if self.for_removal else Purpose.REQUIRED


class Maintenance:
    """`may` returns whether a user may migrate a guest."""

    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        tasks: Tasks,
        runner: TaskRunner,
        planning: Planning,
        departure: Departure,
        open_line: OpenLine,
        may: Callable[[str, int], bool],
    ) -> None:
        self._files, self._store, self._tasks, self._runner, self._planning = files, store, tasks, runner, planning
        self._departure, self._open_line, self._may = departure, open_line, may
        self._path, self._turn = path_of(files.node), asyncio.Lock()
        self.changed: AsyncSignal[[Task, bool]] = AsyncSignal()  # True on entering the mode

    def noted(self) -> Noted | None:
        return noted_for(self._store.tree, self._files.node)

    async def preview(self, selection: Selection) -> list[PlannedMigration]:
        return [_row(migrant, planned) for migrant, planned in await self._plan(selection)]

    async def preview_all(self, wanted: Sequence[int], target: str, user: str) -> list[PlannedMigration]:
        """What `migrate_all` would do. Here `losses` has all warnings."""
        if not (guests := [self._files.here(each) for each in self._chosen(wanted, user)]):
            return []
        now = await self._planning.situation(guests, [target])
        plans = placement.in_turn(now.migrants, now.source, now.others[0])
        return [_row(migrant, planned) | {"losses": blockers(planned.warnings)} for migrant, planned in plans]

    async def _plan(self, selection: Selection) -> list[tuple[Migrant, Plan]]:
        if not (guests := self._planning.surveyor.machines()):
            return []
        now = await self._planning.situation(guests, purpose=selection.purpose)
        migrants = {each.guest_id: each for each in now.migrants if each.running or selection.stopped}
        plans = dict.fromkeys(migrants, Plan("", hindrances=(NO_RESTART,)))
        going = (each for each in migrants.values() if selection.restart or not each.restarts)
        plans |= placement.emptying(going, now.source, now.others, self._required_nodes(selection, now.others))
        blocked = {guest_id for guest_id, each in plans.items() if each.hindrances}
        for guest_id in plans.keys() - blocked:  # otherwise HA would move the blocked guest after it
            if blocked.intersection(migrants[guest_id].constraints.companions):
                plans[guest_id] = Plan("", hindrances=(COMPANION_STAYS,))
        return [(migrants[guest_id], plans[guest_id]) for guest_id in self._in_order(plans)]

    def _required_nodes(self, selection: Selection, others: Sequence[Host]) -> dict[int, Collection[str]]:
        ha, ignored = Files(lambda: self._store.tree), {self._files.node} if selection.for_removal else set()
        nodes = [self._files.node, *(each.name for each in others)]
        return {
            guest_of(sid): required
            for rule in ha.rules
            if rule.strict and not rule.disable and (required := rule.preferred(nodes).keys() - ignored)
            for sid in rule.resources
            if ha.is_managed(sid)
        }

    def begin(self, user: str, selection: Selection, workers: int | None = None, deadline_s: float = MOVE_S) -> str:
        """Can be repeated for the guests that are left."""

        async def work(task: Task) -> None:
            before = (self.noted() or Noted()).guests
            await self._note(Noted(before), user)
            if not selection.for_removal:
                await self.changed.emit(task, True)
            moves = {}
            for migrant, planned in await self._plan(selection):
                if planned.hindrances and migrant.guest_id in selection.may_stay:
                    task.log(f"{migrant.config.kind.title} {migrant.guest_id} stays: {planned.refusal}")
                    continue
                for loss in _losses(planned):
                    task.log(str(loss))
                online = selection.restart or migrant.config.kind is Kind.MACHINE
                move = partial(
                    self.move, Wish(migrant.guest_id, planned.target, online, purpose=selection.purpose), user
                )
                moves[migrant.guest_id] = partial(_refuse, planned) if planned.hindrances else move
            await self._note(Noted(tuple(dict.fromkeys([*before, *moves]))), user)
            await self._move_all(task, moves, workers, deadline_s)

        return self._alone("maintenance", user, work)

    def end(self, user: str, *, bring_back: bool, workers: int | None = None, deadline_s: float = MOVE_S) -> str:
        """The record stays until all guests are back, so that this can be retried."""
        noted, here = self.noted(), self._files.node
        if noted is None:
            raise Conflict(Message("{node} is not in maintenance mode.", node=here))

        async def work(task: Task) -> None:
            await self._note(Noted(noted.guests, ending=True), user)
            await self.changed.emit(task, False)
            nodes = {guest_id: node for guest_id, (node, _) in self._files.ids().items() if node != here}
            away = self._in_order(each for each in noted.guests if bring_back and each in nodes)
            moves = {each: partial(call, self._open_line, nodes[each], SendBack(each, here, user)) for each in away}
            await self._move_all(task, moves, workers, deadline_s)
            await self._store.propose([Remove(self._path)], user)

        return self._alone("maintenanceend", user, work)

    def migrate_all(self, wanted: Sequence[int], target: str, user: str, workers: int | None) -> str:
        moves = {each: partial(self.move, Wish(each, target), user) for each in self._chosen(wanted, user)}
        return self._tasks.start("migrateall", "", user, lambda task: self._move_all(task, moves, workers, MOVE_S))

    def _chosen(self, wanted: Sequence[int], user: str) -> list[int]:
        """Without `wanted`, all guests that the user may migrate. The guests of an affinity rule migrate together."""
        here, reservations = set(self._files.own_ids()), self._planning.reservations(Purpose.OPTIONAL)
        chosen = {each for each in here if (each in wanted or not wanted) and self._may(user, each)}
        chosen |= {other for each in chosen for other in reservations.companions(each) & here if self._may(user, other)}
        return self._in_order(chosen)

    def check_permission(self, user: str, guest_id: int) -> None:
        """Raises Forbidden. Migrating a guest also migrates its companions, which restarts containers."""
        if not self._may(user, guest_id):
            raise Forbidden(Message("Permission check failed (/vms/{guest_id}, VM.Migrate)", guest_id=guest_id))
        if not all(
            self._may(user, each) for each in self._planning.reservations(Purpose.OPTIONAL).companions(guest_id)
        ):
            raise Forbidden(Message("An HA rule keeps the guest with another one that you may not migrate."))

    async def move(self, wish: Wish, user: str) -> None:
        """Run one migration to its end. Canceling the caller stops it."""
        self.check_permission(user, wish.guest_id)
        upid = await self._departure.begin(wish, user)
        try:
            ended = await self._runner.wait(upid, MOVE_S)
        except asyncio.CancelledError:
            self._runner.stop(upid)
            await self._runner.wait(upid, STOP_S)
            raise
        if self._files.find(wish.guest_id).node != wish.target:
            raise TaskFailed(ended.status or "")

    async def _move_all(self, task: Task, moves: Mapping[int, Move], workers: int | None, deadline_s: float) -> None:
        """A failure does not stop the other migrations. Raises TaskFailed with the guests that are left."""
        waiting, left = dict(moves), set(moves)

        async def migrate(guest_id: int, move: Move) -> None:
            name = f"{(self._files.kind(guest_id) or Kind.MACHINE).title} {guest_id}"
            task.step(name, 1 - len(left) / len(moves))
            try:
                await move()
            except QuireError as error:
                task.warn(f"{name}: {error.message}")
            else:
                left.remove(guest_id)
                task.log(f"{name} migrated.")

        async def work() -> None:
            while waiting:
                first = next(iter(waiting))
                # Companions start at once. Otherwise HA would find them separated, and migrate one back.
                companions = self._planning.reservations(Purpose.REQUIRED).companions(first)
                async with asyncio.TaskGroup() as together:
                    for guest_id in (first, *sorted(waiting.keys() & companions)):
                        together.create_task(migrate(guest_id, waiting.pop(guest_id)))

        count = min(workers or whole(self._planning.option("max_workers"), 0) or MAX_WORKERS, AT_ONCE)
        try:
            async with time_limit(deadline_s), asyncio.TaskGroup() as group:
                for _ in range(count):
                    group.create_task(work())
        except TimeoutError:
            task.warn(f"Timed out after {deadline_s:g} s. Running migrations were canceled.")
        if left:
            raise TaskFailed(
                Message(
                    "Not migrated: {guests}. See the task log for the reasons.",
                    guests=", ".join(map(str, sorted(left))),
                )
            )

    def _alone(self, type_: str, user: str, work: Callable[[Task], Awaitable[None]]) -> str:
        async def alone(task: Task) -> None:
            async with self._turn:
                await work(task)

        if self._turn.locked():
            raise Conflict(Message("A maintenance task is running on this node. Wait for it, or stop it."))
        return self._tasks.start(type_, "", user, alone)

    def _in_order(self, guest_ids: Iterable[int]) -> list[int]:
        return sorted(guest_ids, key=lambda each: (start_order(self._files.find(each).config), each))

    async def _note(self, noted: Noted, user: str) -> None:
        folder = Mkdir(self._path.rpartition("/")[0], parents=True)
        await self._store.propose([folder, Write(self._path, codec.to_json(noted) + b"\n")], user)


def _row(migrant: Migrant, planned: Plan) -> PlannedMigration:
    return {
        "vmid": migrant.guest_id,
        "name": migrant.config.main.get(migrant.config.kind.name_key, ""),
        "running": int(migrant.running),
        "restarts": int(migrant.restarts),
        "target": "" if planned.hindrances else planned.target,
        "size": planned.disk_bytes + (migrant.memory_used if migrant.live else 0),
        "hindrances": blockers(planned.hindrances),
        "losses": blockers(_losses(planned)),
    }


def blockers(hindrances: Iterable[Hindrance]) -> list[Blocker]:
    return [{"cause": each.cause, "way_out": each.way_out} for each in hindrances]


def _losses(planned: Plan) -> list[Loss]:
    return [] if planned.hindrances else [each for each in planned.warnings if isinstance(each, Loss)]


async def _refuse(planned: Plan) -> None:
    raise Conflict(planned.refusal)
