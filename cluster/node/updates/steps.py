"""The steps of this node's turn in a rolling update. Each can be repeated after a failure or a restart."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from cluster.access.names import ROOT
from cluster.control.update_requests import RollingUpdate, Turn
from cluster.errors import Conflict, QuireError, TaskFailed
from cluster.guests.keys import Kind
from cluster.health import spare_votes
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.node.guests.assembly import Guests
from cluster.node.host.system import System, checked_power
from cluster.node.migration.maintenance import MOVE_S, Selection
from cluster.node.polling import until
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.updates.ceph import CephUpdate
from cluster.node.updates.local import LocalUpdates
from cluster.node.updates.record import Record
from cluster.updates import rolling

WAIT_S, POLL_S, POLL_S_MAX = 600.0, 0.1, 5.0
RECOVERY_S = 4 * 3600.0
READ_ONLY = Message("Waiting for quorum.")


class Interrupted(Exception):
    """The step is not finished, and has not failed: the update was paused or the daemon is exiting."""


@dataclass(frozen=True)
class Steps:
    """`is_serving` returns whether other nodes can connect to this one."""

    system: System
    local: LocalUpdates
    record: Record
    state: Callable[[], ClusterState | None]
    guests: Guests
    storages: StorageWatch
    tasks: TaskRunner
    is_serving: Callable[[], Awaitable[bool]]
    ceph: CephUpdate

    async def carry_out(self, run: RollingUpdate, turn: Turn) -> Turn:
        """Returns the turn at its next step. Raises QuireError, Interrupted."""
        steps = {
            "waiting": self._begin,
            "refresh": self._refresh,
            "evacuate": self._evacuate,
            "upgrade": self._upgrade,
            "reboot": self._reboot,
            "health": self._check_health,
            "return": self._return,
        }
        after = await steps[turn.step](run, turn)
        if rolling.with_turn(run, after).current is None and self.ceph.is_deployed():
            return replace(await self._restart_ceph(run, replace(after, step=turn.step)), step=after.step)
        return after

    async def _begin(self, run: RollingUpdate, turn: Turn) -> Turn:
        return replace(turn, step="refresh")

    async def _refresh(self, run: RollingUpdate, turn: Turn) -> Turn:
        await self._wait(run, self._apt_obstacle)
        upid = self.local.refresh(run.user, for_release=await self._note_release(run))
        turn = replace(await self._follow(run, turn, upid), warning=self.local.sources_warning)
        turn, system = replace(turn, ceph_outdated=await self.ceph.is_outdated()), self.system
        has_updates = bool(self.local.release.version() if turn.warning else await system.updates())
        if not (has_updates or await system.has_unfinished_packages() or await self._reboots(run)):
            self._require_release_installed()
            return replace(await self._warn_if_outdated(run, turn), step="skipped")
        return replace(
            turn,
            step="evacuate",
            storages=tuple(each.name for each in self.storages.enabled() if self._is_active(each.name)),
            ceph=tuple(await self.ceph.running()),
            was_in_maintenance=self.guests.migration.maintenance.noted() is not None,
        )

    async def _evacuate(self, run: RollingUpdate, turn: Turn) -> Turn:
        await self._wait(run, partial(self._stop_obstacle, is_final=False))
        upid = self.guests.migration.maintenance.begin(run.user, Selection(restart=run.restart, may_stay=turn.stays))
        return replace(await self._follow(run, turn, upid), step="upgrade")

    async def _upgrade(self, run: RollingUpdate, turn: Turn) -> Turn:
        for_release = await self._note_release(run)
        if self.system.upgrade_owner() != run.id:
            await self._wait(run, self._stop_obstacle)  # packages restart corosync and Ceph
        upid = self.local.upgrade(run.user, run.id, for_release=for_release)
        turn = replace(await self._follow(run, turn, upid), warning=self.local.sources_warning)
        self._require_release_installed()
        turn = await self._warn_if_outdated(run, turn)
        return replace(turn, step="reboot" if await self._reboots(run) else "health", boot_id=self.system.boot_id())

    async def _reboot(self, run: RollingUpdate, turn: Turn) -> Turn:
        if self.system.boot_id() == turn.boot_id:
            await self._wait(run, partial(self._stop_obstacle, is_final=False))
            if deferral := await self.ceph.reboot_deferral():
                return replace(turn, step="health", warning=joined([deferral, turn.warning]))
            running = await self._running()
            if others := running - set(turn.stays if run.shutdown else ()):
                raise TaskFailed(
                    Message(
                        "The node needs a reboot, but these guests still run on it: {guests}. Migrate them or shut "
                        "them down.",
                        guests=_listed(others),
                    )
                )
            turn = replace(turn, stopped=tuple(sorted(running)))
            await self.record.change(run, partial(rolling.with_turn, turn=turn))
            await self._wait(run, self._stop_obstacle)  # the write may have taken a while
            await checked_power(self.system, "reboot")
            still_up = Message("The node did not reboot.")
            await until(lambda: self.system.boot_id() != turn.boot_id, rolling.REBOOT_S, still_up)
        return replace(turn, step="health", ceph_outdated=False)

    async def _check_health(self, run: RollingUpdate, turn: Turn) -> Turn:
        await self._wait(run, partial(self._health_problem, turn))
        await self.ceph.release()
        await self._wait(run, self.ceph.recovery, RECOVERY_S)
        return replace(turn, step="return")

    async def _return(self, run: RollingUpdate, turn: Turn) -> Turn:
        maintenance, files = self.guests.migration.maintenance, self.guests.files
        if stopped := set(filter(files.is_here, turn.stopped)):
            # The start at boot and HA take care of the others.
            if manual := [each for each in stopped if files.settings(each).get("onboot") != "1"]:
                turn = await self._follow(run, turn, self.guests.together.start(manual, ROOT, force=True))
            await self._wait(run, partial(self._not_started, stopped))
        if not turn.was_in_maintenance and maintenance.noted() is not None:
            turn = await self._follow(run, turn, maintenance.end(run.user, bring_back=True))
        return replace(turn, step="done")

    async def _restart_ceph(self, run: RollingUpdate, turn: Turn) -> Turn:
        """Ends the last turn. Debian's packages leave the old daemons running."""
        if not (outdated := [each.node for each in rolling.with_turn(run, turn).nodes if each.ceph_outdated]):
            return turn
        await self._wait(run, self.ceph.busy, RECOVERY_S)
        try:
            upid = await self.ceph.restart(run.user, outdated)
        except Conflict as error:
            reason = Message("Ceph's daemons still run the old packages. {reason}", reason=error.message)
            if self.ceph.nodes() <= {each.node for each in run.nodes}:
                raise TaskFailed(reason) from None
            return replace(turn, warning=joined([reason, turn.warning]))  # the other nodes are updated later
        return await self._follow(run, turn, upid, "ceph") if upid else turn

    # --- conditions: each returns what is missing, or "" --------------------------------------------------------------

    async def _apt_obstacle(self) -> str:
        return self.system.apt_obstacle()

    async def _stop_obstacle(self, *, is_final: bool = True) -> str:
        ceph_obstacle = self.ceph.approval_obstacle if is_final else self.ceph.obstacle
        obstacle = self.system.apt_obstacle() or await ceph_obstacle()
        cluster = self.state()
        if cluster is None or cluster.store is None or not cluster.store.writable:
            return READ_ONLY
        return spare_votes.quorum_risk(cluster, cluster.local_node) or obstacle

    async def _health_problem(self, turn: Turn) -> str:
        cluster, guests = self.state(), self.guests
        if cluster is None or cluster.store is None or not cluster.store.writable:
            return READ_ONLY
        if self.system.is_restart_pending():
            return Message("Waiting for quire-node and quire-web to restart with the new release.")
        enabled = {each.name for each in self.storages.enabled()}
        if missing := [name for name in turn.storages if name in enabled and not self._is_active(name)]:
            return Message("Waiting for storage {name}.", name=missing[0])
        if problem := await self.ceph.missing(turn.ceph):
            return problem
        noted = guests.migration.maintenance.noted()
        kinds = set(map(guests.files.kind, (*turn.stopped, *(noted.guests if noted else ()))))
        for kind, host in ((Kind.MACHINE, guests.hypervisor), (Kind.CONTAINER, guests.containers.host)):
            if kind in kinds and (problem := (await host.abilities()).problem):
                return problem
        if unknown := [each.name for each in cluster.nodes if each.online is not False and not each.fingerprint]:
            return Message("node '{node}' has not announced its address yet", node=unknown[0])
        if len(cluster.nodes) > 1 and not await self.is_serving():
            return Message("Waiting for the web service.")
        return cluster.store.trouble

    async def _not_started(self, wanted: set[int]) -> str:
        missing = set(filter(self.guests.files.is_here, wanted)) - await self._running()
        return Message("Waiting for these guests to start: {guests}.", guests=_listed(missing)) if missing else ""

    # --- helpers ------------------------------------------------------------------------------------------------------

    async def _reboots(self, run: RollingUpdate) -> bool:
        return run.reboot == "always" or (run.reboot == "needed" and await self.system.is_reboot_required())

    async def _note_release(self, run: RollingUpdate) -> bool:
        """Whether the run installs an uploaded release. A repeated step needs the record: the files may be gone."""
        if (version := self.local.release.version()) and version != run.release:  # uploaded after the run was created
            await self.record.change(run, partial(replace, release=version))
            return True
        return bool(run.release)

    def _require_release_installed(self) -> None:
        """apt succeeds even if it leaves a package out."""
        if version := self.local.release.version():
            raise TaskFailed(
                Message(
                    "apt did not install the uploaded release {version}. Check for held or pinned packages and "
                    "missing dependencies, or delete the release.",
                    version=version,
                )
            )

    async def _warn_if_outdated(self, run: RollingUpdate, turn: Turn) -> Turn:
        """A node that was added or reinstalled after the upload has no copy of the release."""
        version = (self.record.read() or run).release  # this step may have changed it
        if not version or await self.local.release.is_installed(version):
            return turn
        missing = Message(
            "Quire {version} was not installed because the node does not have the uploaded release. Upload the "
            "release again, and start another update.",
            version=version,
        )
        return replace(turn, warning=joined([missing, turn.warning]))

    def _is_active(self, storage: str) -> bool:
        return self.storages.room(storage) is not None

    async def _running(self) -> set[int]:
        """Not from the last measurement: a daemon that has just restarted has none."""
        guests, running = self.guests, set[int]()
        kinds = set(map(guests.files.kind, guests.files.own_ids()))
        for kind, host in ((Kind.MACHINE, guests.hypervisor), (Kind.CONTAINER, guests.containers.host)):
            running.update(await host.running() if kind in kinds else ())
        return running

    async def _wait(self, run: RollingUpdate, condition: Callable[[], Awaitable[str]], limit_s: float = 0.0) -> None:
        began_s = time.monotonic()
        while True:
            missing, latest, waited_s = await condition(), self.record.read(), time.monotonic() - began_s
            if latest is None or (latest.id, latest.state) != (run.id, "running"):
                raise Interrupted
            if missing and waited_s > (limit_s or WAIT_S):
                raise TaskFailed(joined([Message("Timed out."), missing]))
            await self._show(run, partial(replace, message=missing))
            if not missing:
                return
            await asyncio.sleep(min(POLL_S + waited_s / 10, POLL_S_MAX))

    async def _follow(self, run: RollingUpdate, turn: Turn, upid: str, name: str = "") -> Turn:
        turn = replace(turn, tasks=turn.tasks | {name or turn.step: upid})
        await self._show(run, partial(rolling.with_turn, turn=turn))
        ended = await self.tasks.wait(upid, MOVE_S)
        if self.local.is_exiting:
            raise Interrupted
        if ended.failed:
            raise TaskFailed(Message("The task was stopped.") if ended.status == "stopped" else ended.status)
        return turn

    async def _show(self, run: RollingUpdate, edit: Callable[[RollingUpdate], RollingUpdate]) -> None:
        with contextlib.suppress(QuireError):  # only for display, and the store is read-only while corosync restarts
            await self.record.change(run, edit)


def _listed(guest_ids: Iterable[int]) -> str:
    return ", ".join(map(str, sorted(guest_ids)))
