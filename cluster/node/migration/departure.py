"""The source's side of a migration. The source alone decides the outcome, by renaming or unlocking the config.

The config is renamed only when the VM can no longer run here. Until then the target keeps it paused, so this node's
disks are intact after any failure. Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import time
from collections.abc import Callable
from functools import partial

from cluster.availability.reservations import Purpose
from cluster.deadline import within
from cluster.errors import Changed, Conflict, NotFound, QuireError, StoreRefusal, TaskFailed
from cluster.guests import unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import rename_volumes
from cluster.guests.keys import Kind
from cluster.guests.migration import Plan
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.write_tracking import WriteTracker
from cluster.node.guests.admission import disk_work
from cluster.node.guests.config.files import Found, GuestFiles, Store, written
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration import leftovers
from cluster.node.migration.arrival import cold_start, restore_run_state
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Expect, Holds
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.planning import Planning, Wish
from cluster.node.migration.replica_transfer import ReplicaTransfer, Sync
from cluster.node.migration.restart import Restart
from cluster.node.migration.sending import Sending
from cluster.node.migration.transfers import Transfers
from cluster.node.migration.tunnel import Tunnel
from cluster.node.proposals import propose
from cluster.node.signals import AsyncSignal
from cluster.node.tasks.details import because
from cluster.replica.operations import AnyOperation
from cluster.replication import moves

AT_ONCE = 8
TARGET_ACTS_S = 60.0  # for the target to resume the guest
RESERVE_TRIES = 32  # each related guest that migrates at the same time can cause several conflicts
CHANGED = "The guest was changed, or its last migration is being cleaned up. Try again."


class Departure:
    """`syncing` has the replication service update the replica on a migration's target."""

    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        operations: Operations,
        hypervisor: Hypervisor,
        disks: Disks,
        power: PowerControl,
        planning: Planning,
        left: leftovers.Leftovers,
        transfers: Transfers,
        restart: Restart,
    ) -> None:
        self._files, self._store, self._hypervisor, self._disks = files, store, hypervisor, disks
        self._power, self._planning, self._leftovers, self._open_line = power, planning, left, transfers.open_line
        self._restart, self._places = restart, asyncio.Semaphore(AT_ONCE)
        self._transfers, self._operations = transfers, operations
        self.syncing: AsyncSignal[[Sync]] = AsyncSignal()
        self._crashed: dict[int, str] = {}  # the UPID of the migration during which a VM exited, until it is started

    async def begin(self, wish: Wish, user: str) -> str:
        """Returns the UPID. Raises Conflict with all blockers."""
        found = await self._find(wish.guest_id)
        if unfinished.get(found.config, unfinished.FOR_GUEST):  # the migration queues behind that copy
            unfinished.end(found.config)
        await self._admitted(wish, found, user)
        type_ = "qmigrate" if found.kind is Kind.MACHINE else "vzmigrate"

        async def work(task: Task) -> None:
            if wish.reason:
                task.log(wish.reason)
            if self._places.locked():
                task.log(f"Waiting, because {AT_ONCE} guests are already migrating from this node.")
            async with self._places:
                await self._migrate(task, wish)

        with because(wish.reason, target=wish.target):
            return self._operations.start(type_, wish.guest_id, user, work)

    async def _find(self, guest_id: int) -> Found:
        """Waits for a short step, such as a resize, whose lock would block the migration."""
        async with self._operations.mutex(guest_id):
            return self._files.here(guest_id)

    async def _admitted(self, wish: Wish, found: Found, user: str) -> tuple[Plan, Run | None]:
        plan, run = await self._planning.checked(wish, found)
        self._operations.admission.admit(disk_work(user, found, plan.new_storages))
        return plan, run

    async def settle(self, task: Task, guest_id: int, *, at_once: bool = False) -> str:
        """Decide a failed or interrupted migration, and return a sentence on where the guest is. Raises as long as the
        outcome cannot be determined or written."""
        found = self._files.find(guest_id)
        if found.node != self._files.node:
            return f"{found.kind.title} {guest_id} is on {found.node}."
        target, run, upid = (
            unfinished.get(found.config, key) for key in (unfinished.TARGET, unfinished.RUN, unfinished.TASK)
        )
        if found.kind is Kind.CONTAINER:
            if target != found.node:  # otherwise its config was moved by hand, and its volumes may be half copied
                await self._restart.settle(task, guest_id)
        elif target == found.node:  # its config was moved here by hand, so the received RAM may be stale
            await self._hypervisor.stop(guest_id)
        elif run and target and not await self._hypervisor.migrator.has_stayed(guest_id):
            if not self._lacks_writes(target, guest_id) and await call(self._open_line, target, Holds(guest_id, upid)):
                await self._hand_over(task, guest_id)
                await self._power.firmware.forget(guest_id)
                return f"VM {guest_id} is on {target}."
            await self._files.change(guest_id, unfinished.end, task.user)
            if run == Run.RUNNING.value:
                await cold_start(self._power, task, guest_id)
        elif run:
            try:
                await self._keep(task, guest_id, run)
            finally:  # also without quorum: a later recovery could not distinguish a crash from a shutdown
                if at_once and run == Run.RUNNING.value and not await self._power.is_up(guest_id):
                    self._crashed[guest_id] = upid
            if self._crashed.get(guest_id) == upid:
                await self._files.change(guest_id, _ending(upid), task.user)
                del self._crashed[guest_id]
                await cold_start(self._power, task, guest_id)
                return f"VM {guest_id} stays on {found.node}."
        await self._files.change(guest_id, _ending(upid), task.user)
        return await self._whereabouts(guest_id)

    async def _migrate(self, task: Task, wish: Wish) -> None:
        began_s, guest_id = time.monotonic(), wish.guest_id
        await self._power.firmware.save(guest_id)
        found = await self._find(guest_id)
        plan, run = await self._admitted(wish, found, task.user)  # it may have waited
        limit = self._planning.limit(wish, plan, live=run is not None and found.kind is Kind.MACHINE)
        await self._lock(task, found, plan, run, wish.purpose)
        arrival = asyncio.create_task(self._expect(plan.target, Expect(guest_id, task.upid)))
        tunnel = Tunnel(self._transfers.offers, limit)
        outbound = Outbound(self._transfers, tunnel, plan.target, plan.route, task.log)
        outbound.describe(plan.transport)
        tunnel.depend_on(arrival)
        replica = ReplicaTransfer(task, found, plan, self._store, self._hypervisor, outbound, self.syncing)
        sending = Sending(task, found, plan, tunnel, self._hypervisor, self._disks, self._open_line, outbound, replica)
        try:
            async with self._leftovers.turn(guest_id):  # no cleanup while libvirt still finishes after the handover
                await self._decide(task, guest_id, sending, run, wish.shutdown_s)
            await self._power.firmware.forget(guest_id)
            resumed_s = await _wait_for_target(task, arrival)
        finally:
            arrival.cancel()
            await asyncio.gather(arrival, return_exceptions=True)
        try:
            await self._leftovers.clear(guest_id)
        except QuireError as error:
            task.warn(f"The disk images on {found.node} will be deleted later: {error.message}")
        pause = f", downtime {resumed_s - sending.paused_s:.2f} s" if sending.paused_s else ""
        if foreseen := self._planning.foreseen(wish):
            task.log(foreseen)
        if plan.replicated:
            tunnel.add(replica.sent)
            task.log(f"Sent {replica.sent / (1 << 20):.1f} MiB to the replica.")
        task.log(f"Migrated in {resumed_s - began_s:.1f} s, transferred {tunnel.sent >> 20} MiB{pause}.")
        duration = time.strftime("%H:%M:%S", time.gmtime(time.monotonic() - began_s))
        task.log(f"migration finished successfully (duration {duration})")

    async def _expect(self, target: str, request: Expect) -> tuple[list[str], float]:
        """Returns the target's warnings, and the time at which they arrived."""
        return await call(self._open_line, target, request), time.monotonic()

    async def _decide(self, task: Task, guest_id: int, sending: Sending, run: Run | None, shutdown_s: int) -> None:
        """Returns when the target owns the guest."""
        try:
            async with contextlib.aclosing(sending):
                if sending.found.kind is Kind.CONTAINER:
                    await self._restart.send(sending, run, shutdown_s)
                    await self._hand_over(task, guest_id)
                elif await self._power.is_up(guest_id) != (run is not None):
                    raise Changed("The VM has just started or stopped. Try again.")
                else:
                    await sending.send(partial(self._hand_over, task, guest_id), live=run is not None)
        except (QuireError, asyncio.CancelledError) as error:
            try:
                outcome = await self.settle(task, guest_id, at_once=True)
            except QuireError as trouble:
                outcome = await self._whereabouts(guest_id)
                task.log(f"The guest stays locked until this is resolved: {trouble.message}")
            task.log(outcome)
            if self._files.find(guest_id).node != self._files.node:
                return
            if isinstance(error, QuireError):
                raise TaskFailed(f"migration aborted: {error.message.rstrip('.')}. {outcome}") from None
            raise

    async def _lock(self, task: Task, found: Found, plan: Plan, run: Run | None, purpose: Purpose) -> None:
        """Lock the guest and reserve its target in one change. Fails if the config has changed since the plan."""
        copies = [each.to for each in plan.transfers]
        unfinished.begin(found.config, "migrate", (each.volume for each in plan.transfers), task.upid)
        note = {unfinished.TARGET: plan.target, unfinished.COPIES: ",".join(copies), unfinished.RUN: run and run.value}
        found.config.special[unfinished.SECTION] |= {key: value for key, value in note.items() if value}
        expected = leftovers.noting(
            plan.target, found.guest_id, task.upid, copies, first=True, replicated=plan.replicated
        )

        def reserve() -> list[AnyOperation]:
            if self._files.here(found.guest_id).digest != found.digest:
                raise Changed(CHANGED)
            reservations = self._planning.reservations(purpose)
            if obstacle := reservations.obstacle(found.guest_id, plan.target):
                raise Conflict(obstacle)
            return [*reservations.conditions(found.guest_id), *written(found, found.node), *expected]

        try:
            async with self._operations.mutex(found.guest_id):
                await propose(self._store, reserve, task.user, RESERVE_TRIES)
        except StoreRefusal as error:
            if error.errno != errno.EEXIST:
                raise
            raise Changed(CHANGED) from None

    async def _hand_over(self, task: Task, guest_id: int) -> None:
        found = self._files.here(guest_id)
        config, copies = found.config, unfinished.copies(found.config)
        target, run = (unfinished.get(config, key) for key in (unfinished.TARGET, unfinished.RUN))
        if not target:
            raise Changed("The guest's lock was removed.")
        if self._lacks_writes(target, guest_id):
            raise TaskFailed("libvirt completed the migration before the VM's last writes reached the target.")
        rename_volumes(config, copies)
        unfinished.begin(config, "migrate")
        config.special[unfinished.SECTION] |= {unfinished.SOURCE: found.node, unfinished.RUN: run}
        if not run:
            unfinished.end(config)
        marked = bool(run) and found.kind is Kind.MACHINE
        expected = leftovers.read(self._store.tree, target, guest_id)
        replicated = expected.replicated if expected else ()
        left = leftovers.noting(
            found.node, guest_id, task.upid, copies, first=False, marked=marked, replicated=replicated
        )
        handover = [
            *written(found, target),
            *(left if copies or marked else ()),
            leftovers.forgetting(target, guest_id),
        ]

        def reversing() -> list[AnyOperation]:
            return [*handover, *moves.swapped(self._store.tree, guest_id, found.node, target)]

        if replicated:
            await propose(self._store, reversing, task.user, RESERVE_TRIES)
        else:
            await self._store.propose([*handover, *moves.copy_dropped(self._store.tree, target, guest_id)], task.user)

    def _lacks_writes(self, target: str, guest_id: int) -> bool:
        expected = leftovers.read(self._store.tree, target, guest_id)
        return expected is not None and expected.lacks_writes

    async def _keep(self, task: Task, guest_id: int, run: str) -> None:
        """Resumes first, which needs no quorum. The VM is unmarked only once the config names no target."""
        await restore_run_state(self._hypervisor, guest_id, run)
        await self._files.change(guest_id, unfinished.forget_target, task.user)
        await self._hypervisor.migrator.unmark(guest_id)
        if self._hypervisor.opens_disks:
            with contextlib.suppress(NotFound, TaskFailed):  # the VM has stopped
                await WriteTracker(self._hypervisor.monitor, guest_id).stop()

    async def _whereabouts(self, guest_id: int) -> str:
        kind = self._files.find(guest_id).kind
        try:
            runs = await (self._power if kind is Kind.MACHINE else self._restart.power).is_up(guest_id)
        except QuireError:
            runs = False
        if not runs and "lock" in self._files.settings(guest_id):
            return f"The node of {kind.title} {guest_id} will be decided when both nodes respond."
        return f"{kind.title} {guest_id} {'still runs' if runs else 'stays'} on {self._files.node}."


def _ending(upid: str) -> Callable[[GuestConfig], None]:
    """Does not remove the lock of a later operation."""
    return lambda config: unfinished.end(config) if unfinished.get(config, unfinished.TASK) == upid else None


async def _wait_for_target(task: Task, arrival: asyncio.Task[tuple[list[str], float]]) -> float:
    """Returns the time at which the target resumed the guest."""
    try:
        warnings, resumed_s = await within(arrival, TARGET_ACTS_S)
    except (QuireError, TimeoutError) as error:
        reason = error.message if isinstance(error, QuireError) else "The request timed out."
        task.warn(f"The guest is on the target, which has not confirmed that it resumed. {reason}")
        return time.monotonic()
    for warning in warnings:
        task.warn(warning)
    return resumed_s
