"""The local resource manager (LRM): starts, stops and migrates this node's resources, and reports the results."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass

from cluster.availability.disk_locks import LockWait
from cluster.availability.effects import Completed, Effect, GuestAction, Observation
from cluster.availability.files import Files
from cluster.availability.inputs import LAST
from cluster.availability.lease import Lease
from cluster.availability.status import ALREADY_RUNNING, FAILED, IDLE, MOVING, OK, AgentStatus, Result, Service
from cluster.availability.timing import DEPENDENCY_TIMEOUT_S, RESTART_S
from cluster.message import Message

ERROR_MAX = 300
STORAGE_OUTAGE = Message("The guest's storage is unavailable on all nodes. HA keeps trying to start the guest.")


@dataclass(frozen=True, slots=True)
class ShutdownMode:
    """How the agent behaves while its daemon or host shuts down."""

    mode: str  # reported to the master
    stops_guests: bool = False


def shutdown_mode(policy: str, host: str) -> ShutdownMode:
    """Apply `shutdown_policy`. `host` is "reboot", "poweroff", or "stays" if only the daemon exits."""
    if host == "stays":
        return ShutdownMode("restart")
    if policy == "migrate":
        return ShutdownMode("maintenance")
    freezes = policy == "freeze" or (policy == "conditional" and host == "reboot")
    return ShutdownMode("restart" if freezes else "shutdown", stops_guests=True)


class Agent:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files, self.lease = node, files, Lease(node, files)
        self.shutdown: ShutdownMode | None = None
        self.in_progress: dict[str, GuestAction] = {}
        self.waiting_s: dict[str, float] = {}  # by resource: when it began to wait for its dependencies
        self._results: dict[str, Result] = {}  # by uid
        self._failures, self._attempted_s = Counter[str](), dict[str, float]()
        self._lock_waits: dict[str, LockWait] = {}  # by uid

    def may_start(self, sid: str, observed: Observation) -> bool:
        """The check before every guest start on this node. The caller keeps the guest `busy` until it runs."""
        if self._files.owner(sid) != self._node and sid not in observed.incoming:
            return False
        if self.lease.is_revoked and sid in self._files.status.service_status:
            return False
        if self.lease.is_guarded(sid) or sid in self._to_guard(observed):
            return self.lease.covers(sid, observed.clock_s)
        return True

    def may_exit(self, observed: Observation) -> bool:
        """Whether the shutdown is complete, so that the daemon may exit."""
        if self.shutdown is None or self.in_progress or not self.lease.is_released:
            return False
        services = self._local_services()
        if self.shutdown.stops_guests and services.keys() & observed.running:
            return False
        has_guests = any(each.state in ("started", *MOVING) for each in services.values())
        if self.shutdown.mode == "maintenance" and has_guests:
            return False
        return self.lease.published.mode == self.shutdown.mode

    def on_completed(self, completed: Completed, observed: Observation) -> None:
        action, error = completed.effect, completed.error
        if not isinstance(action, GuestAction):
            return self.lease.on_completed(completed, observed)
        del self.in_progress[action.sid]
        self._attempted_s[action.sid], service = observed.clock_s, self._local_services().get(action.sid)
        if service is None or service.uid != action.uid:
            return None
        if error and action.kind == "start":
            if action.sid in self._to_guard(observed) and not self.lease.is_valid(observed.clock_s):
                return None  # a missing lease does not count against `max_restart`
            if error == STORAGE_OUTAGE:
                self._failures.setdefault(action.uid, 0)  # not counted either, but the next start is a delayed retry
                return None
            if service.source and self._waits_for_locks(service, error, observed):
                return None
            self._failures[action.uid] += 1
            if self._failures[action.uid] <= self._files.resources[action.sid].max_restart:
                return None
        self._failures.pop(action.uid, None)
        self._lock_waits.pop(action.uid, None)
        error = error if len(error) <= ERROR_MAX else error[:ERROR_MAX]  # slicing drops a message's template
        self._results[action.uid] = Result(action.sid, service.state, FAILED if error else OK, error)
        return None

    def step(self, observed: Observation) -> list[Effect]:
        services, to_guard = self._local_services(), self._to_guard(observed)
        uids = {each.uid for each in services.values()}
        self._results = {uid: result for uid, result in self._results.items() if uid in uids}
        self._failures = Counter({uid: count for uid, count in self._failures.items() if uid in uids})
        self._lock_waits = {uid: wait for uid, wait in self._lock_waits.items() if uid in uids}
        stopped = services.keys() - observed.running
        self.waiting_s = {sid: at_s for sid, at_s in self.waiting_s.items() if sid in stopped}
        actions = self._plan_actions(services, observed)
        self.in_progress |= {action.sid: action for action in actions}
        starting = {sid for sid, each in services.items() if each.state == "started" and not self.shutdown}
        answers = tuple(sorted(f"{guest_id}:{port}" for guest_id, port in observed.ready))
        lock_waits = {uid: wait.since_s for uid, wait in self._lock_waits.items()}
        report = AgentStatus(IDLE, self._mode(), results=dict(self._results), answers=answers, lock_waits=lock_waits)
        linger = report.mode in ("active", "maintenance") and self.shutdown is None
        return [*actions, *self.lease.step(observed, report, to_guard, starting, linger)]

    def _plan_actions(self, services: dict[str, Service], observed: Observation) -> list[GuestAction]:
        """As many actions as there are free workers, in startup order, or in reverse during a shutdown."""
        strays = (sid for sid in self._reassigned(observed) if sid not in observed.busy)
        actions = [GuestAction(sid, "", "stop", timeout_s=0) for sid in strays if self._may_retry(sid, observed)]
        idle = services.keys() - self.in_progress.keys() - observed.busy
        ordered = sorted(idle, key=lambda sid: (observed.start_order.get(sid, LAST), sid))
        for sid in reversed(ordered) if self.shutdown else ordered:
            if action := self._next_action(sid, services[sid], observed):
                actions.append(action)
        return actions[: max(self._files.settings.workers - len(self.in_progress), 0)]

    def _waits_for_locks(self, service: Service, error: str, observed: Observation) -> bool:
        wait = self._lock_waits.pop(service.uid, None) or LockWait(observed.clock_s, observed.wall_s)
        if wait.should_retry(error, observed.clock_s, holder_is_online=service.source in observed.online):
            self._lock_waits[service.uid] = wait
        return service.uid in self._lock_waits

    def _mode(self) -> str:
        if self.shutdown is not None:
            return self.shutdown.mode
        if self._files.status.disarm:
            return "disarm"
        return "maintenance" if self._files.status.wants_maintenance(self._node) else "active"

    def _local_services(self) -> dict[str, Service]:
        files = self._files
        return {
            sid: service
            for sid, service in files.status.service_status.items()
            if service.node == self._node and files.is_managed(sid) and files.owner(sid) == self._node
        }

    def _to_guard(self, observed: Observation) -> set[str]:
        """The guests that need the lease. One that cannot fail over is exempt: fencing it would only add downtime."""
        if self._mode() in ("restart", "disarm") or (observed.quorum_critical and observed.qdevice_quorate is None):
            return set()
        owned = (sid for sid in self._files.resources if self._files.owner(sid) == self._node)
        managed = filter(self._files.is_managed, {*owned, *observed.incoming})
        return {*managed, *self._reassigned(observed)} - observed.pinned

    def _reassigned(self, observed: Observation) -> list[str]:
        """The guarded guests that still run here after a failover, because this node was wrongly confirmed off."""
        guarded = sorted(observed.running.intersection(self.lease.published.guards) - observed.incoming)
        return [sid for sid in guarded if self._files.owner(sid) not in (None, self._node)]

    def _may_retry(self, sid: str, observed: Observation) -> bool:
        return sid not in self.in_progress and observed.clock_s >= self._attempted_s.get(sid, -math.inf) + RESTART_S

    def _next_action(self, sid: str, service: Service, observed: Observation) -> GuestAction | None:
        result, is_running, recovered = self._results.get(service.uid), sid in observed.running, bool(service.source)
        if self.shutdown is not None and self.shutdown.stops_guests:
            return GuestAction(sid, "", "stop") if is_running else None
        if result is not None and result.exit_code != OK:
            return None
        if service.state == "request_start_balance" and is_running:
            self._results[service.uid] = Result(sid, service.state, ALREADY_RUNNING)
        elif service.state in MOVING and result is None and self._mode() != "restart":
            kind = "migrate" if service.state == "migrate" else "relocate"
            return GuestAction(sid, service.uid, kind, service.target, reason=service.reason)
        elif self._mode() in ("restart", "disarm"):
            return None
        elif service.state == "request_stop" and result is None:
            if is_running or recovered or sid[:2] in observed.unknown_kinds:
                return GuestAction(sid, service.uid, "stop", timeout_s=service.timeout, recovered=recovered)
            self._results[service.uid] = Result(sid, service.state, OK)
        elif service.state == "stopped" and is_running and self._may_retry(sid, observed):
            return GuestAction(sid, "", "stop")
        elif service.state == "started" and is_running and not (recovered and result is None):
            self._results.setdefault(service.uid, Result(sid, service.state, OK))
        elif service.state == "started" and self._should_start(sid, service, observed):
            return GuestAction(sid, service.uid, "start", recovered=recovered)
        return None

    def _should_start(self, sid: str, service: Service, observed: Observation) -> bool:
        is_retry = service.uid in self._results or service.uid in self._failures
        if self.shutdown is not None or self._files.resources[sid].state != "started":
            return False
        wait = self._lock_waits.get(service.uid)
        if wait is not None and observed.clock_s < self._attempted_s[sid] + wait.retry_s(observed.clock_s):
            return False
        if is_retry and (not self._may_retry(sid, observed) or (sid[:2] in observed.unknown_kinds and service.running)):
            return False
        if self.lease.is_revoked or (sid in self._to_guard(observed) and not self.lease.is_valid(observed.clock_s)):
            return False
        if all(self._is_ready(guest_id, port, observed) for guest_id, port in self._files.resources[sid].after):
            self.waiting_s.pop(sid, None)
            return True
        return observed.clock_s >= self.waiting_s.setdefault(sid, observed.clock_s) + DEPENDENCY_TIMEOUT_S

    def _is_ready(self, guest_id: int, port: int, observed: Observation) -> bool:
        """Whether a dependency's node reports it as ready. A deleted guest counts as ready."""
        sid = self._files.sid(guest_id)
        node = sid and self._files.owner(sid)
        if not node or node == self._node:
            return not node or (guest_id, port) in observed.ready
        report = self._files.agent(node)
        return node in observed.online and report is not None and f"{guest_id}:{port}" in report.answers


def local_dependencies(files: Files, node: str) -> set[tuple[int, int]]:
    """This node's guests that other resources start after, as (guest ID, port)."""
    dependencies = {pair for resource in files.resources.values() for pair in resource.after}
    return {pair for pair in dependencies if (sid := files.sid(pair[0])) and files.owner(sid) == node}
