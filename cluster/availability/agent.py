"""What a node does with its own resources: starts, stops and moves them as the master's status says, and answers."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass

from cluster.availability.disk_locks import LockWait
from cluster.availability.effects import Effect, Ended, Sight, Work
from cluster.availability.files import Files
from cluster.availability.lease import Lease
from cluster.availability.situation import LAST
from cluster.availability.status import FAILED, IDLE, MOVING, OK, RUNS_ALREADY, AgentStatus, Result, Service
from cluster.availability.timing import AFTER_S, RESTART_S

ERROR_MAX = 300


@dataclass(frozen=True, slots=True)
class Leaving:
    """`mode` is what the master is told; with `stops` the guests are shut down."""

    mode: str
    stops: bool = False


def leaving(policy: str, host: str) -> Leaving:
    """`host`: stays, reboot or poweroff."""
    if host == "stays":
        return Leaving("restart")
    if policy == "migrate":
        return Leaving("maintenance")
    freezes = policy == "freeze" or (policy == "conditional" and host == "reboot")
    return Leaving("restart" if freezes else "shutdown", stops=True)


class Agent:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files, self.lease = node, files, Lease(node, files)
        self.leaving: Leaving | None = None
        self.working: dict[str, Work] = {}
        self.waiting_s: dict[str, float] = {}  # since when a guest waits for those it starts after
        self._results: dict[str, Result] = {}
        self._failures, self._tried_s = Counter[str](), dict[str, float]()
        self._lock_waits: dict[str, LockWait] = {}  # by uid

    def may_start(self, sid: str, sight: Sight) -> bool:
        """Asked before any guest begins to run here, by whomever; the guest is `busy` from before until it does."""
        if self._files.owner(sid) != self._node and sid not in sight.arriving:
            return False
        if self.lease.is_revoked and sid in self._files.status.service_status:
            return False
        if self.lease.binds(sid) or sid in self._wanted(sight):
            return self.lease.covers(sid, sight.clock_s)
        return True

    def has_left(self, sight: Sight) -> bool:
        """Whether the daemon may end."""
        if self.leaving is None or self.working or not self.lease.is_at_rest:
            return False
        own = self._own()
        if self.leaving.stops and own.keys() & sight.running:
            return False
        if self.leaving.mode == "maintenance" and any(each.state in ("started", *MOVING) for each in own.values()):
            return False
        return self.lease.pledge.mode == self.leaving.mode

    def ended(self, ended: Ended, sight: Sight) -> None:
        work = ended.effect
        if not isinstance(work, Work):
            return self.lease.ended(ended, sight)
        del self.working[work.sid]
        self._tried_s[work.sid], service = sight.clock_s, self._own().get(work.sid)
        if service is None or service.uid != work.uid:
            return None
        if ended.error and work.action == "start":
            if work.sid in self._wanted(sight) and not self.lease.is_valid(sight.clock_s):
                return None  # no fault of the guest's
            if service.source and self._waits_for_locks(service, ended.error, sight):
                return None
            self._failures[work.uid] += 1
            if self._failures[work.uid] <= self._files.resources[work.sid].max_restart:
                return None
        self._failures.pop(work.uid, None)
        self._lock_waits.pop(work.uid, None)
        error = ended.error if len(ended.error) <= ERROR_MAX else ended.error[:ERROR_MAX]  # slicing drops a template
        self._results[work.uid] = Result(work.sid, service.state, FAILED if error else OK, error)
        return None

    def step(self, sight: Sight) -> list[Effect]:
        own, wanted = self._own(), self._wanted(sight)
        uids = {each.uid for each in own.values()}
        self._results = {uid: result for uid, result in self._results.items() if uid in uids}
        self._failures = Counter({uid: count for uid, count in self._failures.items() if uid in uids})
        self._lock_waits = {uid: wait for uid, wait in self._lock_waits.items() if uid in uids}
        self.waiting_s = {sid: at_s for sid, at_s in self.waiting_s.items() if sid in own and sid not in sight.running}
        works = [Work(sid, "", "stop", timeout_s=0) for sid in self._strays(sight)]
        for sid in sorted(own, key=lambda sid: (sight.orders.get(sid, LAST), sid), reverse=self.leaving is not None):
            if sid not in self.working and sid not in sight.busy and (work := self._work(sid, own[sid], sight)):
                works.append(work)
        works = works[: max(self._files.settings.workers - len(self.working), 0)]
        self.working |= {work.sid: work for work in works}
        starting = {sid for sid, each in own.items() if each.state == "started" and not self.leaving}
        answers = tuple(sorted(f"{guest_id}:{port}" for guest_id, port in sight.answering))
        lock_waits = {uid: wait.since_s for uid, wait in self._lock_waits.items()}
        said = AgentStatus(IDLE, self._mode(), results=dict(self._results), answers=answers, lock_waits=lock_waits)
        linger = said.mode in ("active", "maintenance") and self.leaving is None
        return [*works, *self.lease.step(sight, said, wanted, starting, linger)]

    def _waits_for_locks(self, service: Service, error: str, sight: Sight) -> bool:
        wait = self._lock_waits.pop(service.uid, None) or LockWait(sight.clock_s, sight.wall_s)
        if wait.excuses(error, sight.clock_s, holder_is_online=service.source in sight.online):
            self._lock_waits[service.uid] = wait
        return service.uid in self._lock_waits

    def _mode(self) -> str:
        if self.leaving is not None:
            return self.leaving.mode
        if self._files.status.disarm:
            return "disarm"
        return "maintenance" if self._files.status.wants_maintenance(self._node) else "active"

    def _own(self) -> dict[str, Service]:
        files = self._files
        return {
            sid: service
            for sid, service in files.status.service_status.items()
            if service.node == self._node and files.is_managed(sid) and files.owner(sid) == self._node
        }

    def _wanted(self, sight: Sight) -> set[str]:
        """The guests to pledge. Where nobody could take them over, stopping them would serve nobody."""
        if self._mode() in ("restart", "disarm") or (sight.indispensable and sight.witnessed is None):
            return set()
        here = (sid for sid in self._files.resources if self._files.owner(sid) == self._node or sid in sight.arriving)
        return {*filter(self._files.is_managed, here), *self._taken(sight)} - sight.tied

    def _taken(self, sight: Sight) -> list[str]:
        """Pledged, perhaps running, and another node's."""
        pledged = (sid for sid in self.lease.pledge.guards if sid in sight.running and sid not in sight.arriving)
        return [sid for sid in pledged if self._files.owner(sid) not in (None, self._node)]

    def _strays(self, sight: Sight) -> list[str]:
        """Somebody has said that this node was off when it was not."""
        return [sid for sid in self._taken(sight) if sid not in sight.busy and self._may_try(sid, sight)]

    def _may_try(self, sid: str, sight: Sight) -> bool:
        return sid not in self.working and sight.clock_s >= self._tried_s.get(sid, -math.inf) + RESTART_S

    def _work(self, sid: str, service: Service, sight: Sight) -> Work | None:
        result, is_running, recovered = self._results.get(service.uid), sid in sight.running, bool(service.source)
        if self.leaving is not None and self.leaving.stops:
            return Work(sid, "", "stop") if is_running else None
        if result is not None and result.exit_code != OK:
            return None
        if service.state == "request_start_balance" and is_running:
            self._results[service.uid] = Result(sid, service.state, RUNS_ALREADY)
        elif service.state in MOVING and result is None and self._mode() != "restart":
            action = "migrate" if service.state == "migrate" else "relocate"
            return Work(sid, service.uid, action, service.target, reason=service.reason)
        elif self._mode() in ("restart", "disarm"):
            return None
        elif service.state == "request_stop" and result is None:
            if is_running or recovered or sid[:2] in sight.unseen:
                return Work(sid, service.uid, "stop", timeout_s=service.timeout, recovered=recovered)
            self._results[service.uid] = Result(sid, service.state, OK)
        elif service.state == "stopped" and is_running and self._may_try(sid, sight):
            return Work(sid, "", "stop")
        elif service.state == "started" and is_running and not (recovered and result is None):
            self._results.setdefault(service.uid, Result(sid, service.state, OK))
        elif service.state == "started" and self._is_to_start(sid, service, sight):
            return Work(sid, service.uid, "start", recovered=recovered)
        return None

    def _is_to_start(self, sid: str, service: Service, sight: Sight) -> bool:
        is_tried = service.uid in self._results or service.uid in self._failures
        if self.leaving is not None or self._files.resources[sid].state != "started":
            return False
        wait = self._lock_waits.get(service.uid)
        if wait is not None and sight.clock_s < self._tried_s[sid] + wait.retry_s(sight.clock_s):
            return False
        if is_tried and (not self._may_try(sid, sight) or (sid[:2] in sight.unseen and service.running)):
            return False
        if self.lease.is_revoked or (sid in self._wanted(sight) and not self.lease.is_valid(sight.clock_s)):
            return False
        if all(self._is_up(guest_id, port, sight) for guest_id, port in self._files.resources[sid].after):
            self.waiting_s.pop(sid, None)
            return True
        return sight.clock_s >= self.waiting_s.setdefault(sid, sight.clock_s) + AFTER_S

    def _is_up(self, guest_id: int, port: int, sight: Sight) -> bool:
        """As its own node says. One that is not there is not waited for."""
        sid = self._files.sid(guest_id)
        node = sid and self._files.owner(sid)
        if not node or node == self._node:
            return not node or (guest_id, port) in sight.answering
        said = self._files.agent(node)
        return node in sight.online and said is not None and f"{guest_id}:{port}" in said.answers


def awaited(files: Files, node: str) -> set[tuple[int, int]]:
    """The guests of this node that others start after, with their ports."""
    named = {pair for resource in files.resources.values() for pair in resource.after}
    return {pair for pair in named if (sid := files.sid(pair[0])) and files.owner(sid) == node}
