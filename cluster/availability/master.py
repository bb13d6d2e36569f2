"""One round of the master: from a `Situation` to the next status, and the guests that change hands.

States and their order are Proxmox VE's. A round that finds nothing to do returns the status it was given.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace

from cluster.availability import balance, disk_locks, fencing
from cluster.availability.placing import Choice, Placing
from cluster.availability.situation import Situation
from cluster.availability.status import MOVING, OK, RUNS_ALREADY, UNHEARD, Disarm, Fence, Result, Service, Status
from cluster.availability.timing import MOVE_AGAIN_S
from cluster.message import Message

PASSES_MAX = 16  # no resource goes through more states in one round
UNDER_WAY = (*MOVING, "fence", "recovery")


class Move(msgspec.Struct, frozen=True):
    """`how`: recover, migrate or relocate. `cause` is why it leaves, `reason` why it goes there."""

    sid: str
    how: str
    source: str
    target: str
    cause: str
    reason: str


@dataclass(slots=True)
class Outcome:
    """`steps` are the states that resources have entered, in order; `refused` are commands. `stopped` are the
    resources whose requested state a command changes to stopped."""

    status: Status
    moves: list[Move] = field(default_factory=list)
    steps: list[tuple[str, Service]] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    is_uneven: bool = False
    stopped: list[str] = field(default_factory=list)


def decide(now: Situation) -> Outcome:
    return _Round(now).run()


def placing_of(now: Situation) -> Placing:
    """As a round would begin, to look at."""
    return _Round(now).placing


class _Round:
    def __init__(self, now: Situation) -> None:
        self.now, old = now, now.status
        self.status = replace(old, master_node=now.master, service_status={}, node_request=dict(old.node_request))
        self.outcome, self.services, self._confirmed = Outcome(self.status), self.status.service_status, set[str]()
        self._uids, self._disarm = 0, ""
        self._owners = {sid: guest.node for sid, guest in now.guests.items()}
        for sid in sorted(now.resources, key=lambda sid: (now.guests[sid].order if sid in now.guests else 0, sid)):
            if now.resources[sid].state != "ignored" and sid in now.guests:
                self.services[sid] = old.service_status.get(sid) or self._new(sid)
        self._of_guests = [words for words in map(str.split, now.commands) if words and not self._obey_at_once(words)]
        self.status.fences = fencing.standing(now, self._confirmed)
        self.status.node_status = fencing.node_states(now, self.status)
        self.placing = Placing(now, self.status)
        for sid in self.services:  # first, because each placement depends on the nodes of the other guests
            self._follow_config(sid)
        self._next: dict[str, Callable[[str, Service], None]] = {
            "request_start": self._request_start, "started": self._started, "request_stop": self._request_stop,
            "stopped": self._stopped, "fence": self._fence, "recovery": self._recovery, "freeze": self._freeze,
            "error": self._error, **dict.fromkeys(MOVING, self._moving),
        }  # fmt: skip

    def run(self) -> Outcome:
        status = self.status
        for words in self._of_guests:
            if status.disarm or not self._queue(words):
                self.outcome.refused.append(" ".join(words))
        if self._disarm and not status.disarm:
            status.disarm = Disarm(self._disarm)
        if not status.disarm:
            self._rebalance()
        for _ in range(PASSES_MAX):
            before = len(self.outcome.steps)
            for sid in self.services:
                self._step(sid)
            if len(self.outcome.steps) == before:
                break
        if status.disarm:
            modes = {self.now.agents[node].mode for node in self.now.agents if fencing.is_online(self.now, node)}
            status.disarm = replace(status.disarm, state="disarmed" if modes <= {"disarm"} else "disarming")
        status.node_status = fencing.node_states(self.now, status)
        if status != self.now.status:
            status.serial, status.timestamp = status.serial + 1, self.now.now_s
        return self.outcome

    # --- commands -----------------------------------------------------------------------------------------------------

    def _obey_at_once(self, words: list[str]) -> bool:
        """Those about nodes and the whole. → whether it was one."""
        match words:
            case ["enable-node-maintenance", node] if node in self.now.hosts:
                self.status.node_request[node] = {"maintenance": 1}
            case ["disable-node-maintenance", node]:
                self.status.node_request.pop(node, None)
            case ["disarm-ha", "freeze" | "ignore" as mode]:
                self._disarm = mode
            case ["arm-ha"]:
                self.status.disarm, self._disarm = None, ""
            case ["node-is-off", node, serial] if node in self.now.status.fences:
                if serial == str(self.now.status.fences[node].serial) and not fencing.is_online(self.now, node):
                    self._confirmed.add(node)
            case _:
                return False
        return True

    def _queue(self, words: list[str]) -> bool:
        """Those about a resource wait at it until its state allows them. → whether it is taken."""
        match words:
            case ["stop", sid, seconds] if sid in self.services and seconds.isdecimal() and len(seconds) < 9:
                self._note(sid, cmd=("stop", seconds))
                if (resource := self.now.resources[sid]).state == "started":  # or it would be started again
                    wanted = {**self.now.resources, sid: replace(resource, state="stopped")}
                    self.now = replace(self.now, resources=wanted)
                    self.outcome.stopped.append(sid)
            case ["retry", sid] if sid in self.services:
                if self.services[sid].state == "error":
                    self._go_on(sid, self._note(sid, failed_nodes=(), cmd=()))
            case ["migrate" | "relocate" as how, sid, node] if sid in self.services and node in self.placing.open:
                if self.placing.blocking(sid, node) or self.placing.lack(sid, node):
                    return False
                for each in self.placing.bundle(sid):
                    self._note(each, cmd=(how, node, Message("Requested by a user.")))
            case _:
                return False
        return True

    def _rebalance(self) -> None:
        self.outcome.is_uneven = balance.is_uneven(self.now, self.placing)
        if self.outcome.is_uneven and self.now.uneven_s >= self.now.settings.hold_s:
            self.outcome.is_uneven = False
            if move := balance.best_move(self.now, self.placing):
                for each in self.placing.bundle(move[0]):
                    self._note(each, cmd=(_way_of(each), move[1], Message("The load was unbalanced.")))

    # --- states -------------------------------------------------------------------------------------------------------

    def _follow_config(self, sid: str) -> None:
        """For a guest that was migrated without HA."""
        service = self.services[sid]
        if service.state not in UNDER_WAY and service.node != self._owners[sid]:
            self._note(sid, node=self._owners[sid], uid=self._uid())

    def _step(self, sid: str) -> None:
        service, disarm = self.services[sid], self.status.disarm
        is_resting = service.state in ("started", "stopped", "request_stop", "request_start")
        if disarm and service.state not in UNDER_WAY:
            if is_resting and disarm.mode == "freeze":
                self._enter(sid, "freeze", cmd=(), reason=Message("High availability is disarmed."))
        elif is_resting and self._mode(service.node) == "restart":
            self._enter(sid, "freeze", reason=Message("{node} is restarting.", node=service.node))
        else:
            self._next.get(service.state, self._go_on)(sid, service)

    def _request_start(self, sid: str, service: Service) -> None:
        may_move = self.now.settings.rebalance_on_start and fencing.is_online(self.now, service.node)
        choice = self.placing.choose(sid, "best") if may_move else Choice("")
        if choice.node in ("", service.node):
            self._enter(sid, "started")
        else:
            self._move(sid, "request_start_balance", choice, Message("Placement at guest start."))

    def _started(self, sid: str, service: Service) -> None:
        if not fencing.is_online(self.now, service.node):
            return self._revoke(sid, service)
        if self.status.node_status[service.node] == "maintenance":
            service = self._note(sid, maintenance_node=service.maintenance_node or service.node)
        elif service.maintenance_node == service.node:
            service = self._note(sid, maintenance_node="")
        if self.now.resources[sid].state != "started":
            return self._ask_to_stop(sid, service)
        if service.cmd and self._obey(sid, service):
            return None
        result = self._result(service)
        if result is not None and result.exit_code != OK:
            return self._try_elsewhere(sid, service, result)
        if result is not None and not service.running:
            self._note(sid, running=1, failed_nodes=(), source="", reason="")
        elif service.uid in self.now.agents.get(service.node, UNHEARD).lock_waits:
            self._note(sid, reason=disk_locks.reason(service.source))
        if self.now.guests[sid].locked or service.failed_nodes or service.moves_s > self.now.now_s:
            return None
        if self.services[sid].source:  # a copy of its disks is not yet in their place
            return None
        if self.placing.awaits_companion(sid):
            return None
        choice = self.placing.choose(sid, "stay")
        if choice.node not in ("", service.node):
            is_away = self.status.node_status[service.node] == "maintenance"
            cause = (
                Message("{node} is in maintenance mode.", node=service.node)
                if is_away
                else self.placing.violation(sid, choice.node) or Message("A more suitable node is available.")
            )
            self._move(sid, _way_of(sid), choice, cause)
        return None

    def _try_elsewhere(self, sid: str, service: Service, result: Result) -> None:
        cause = Message("Failed to start on {node}: {error}", node=service.node, error=result.error)
        failed = self._note(sid, failed_nodes=(*service.failed_nodes, service.node), running=0).failed_nodes
        if len(failed) > self.now.resources[sid].max_relocate:
            self._enter(sid, "error", reason=cause)
        elif (choice := self.placing.choose(sid, "next")).node:
            self._move(sid, _way_of(sid), choice, cause)
        else:
            self._note(sid, uid=self._uid(), reason=cause)

    def _ask_to_stop(self, sid: str, service: Service) -> None:
        is_timed = service.cmd[:1] == ("stop",) and service.cmd[-1].isdecimal()
        timeout, cmd = (int(service.cmd[-1]), ()) if is_timed else (None, service.cmd)
        self._enter(sid, "request_stop", timeout=timeout, cmd=cmd, failed_nodes=())

    def _obey(self, sid: str, service: Service) -> bool:
        """→ whether its state has changed."""
        how, node, *cause = *service.cmd, ""
        if how == "stop" and node.isdecimal() and service.state == "started":
            self._ask_to_stop(sid, service)
            return True
        self._note(sid, cmd=())
        if how in ("migrate", "relocate") and node != service.node and node in self.placing.open:
            self._move(sid, how, Choice(node), cause[0])
            return True
        return False

    def _request_stop(self, sid: str, service: Service) -> None:
        result = self._result(service)
        if result is not None and result.exit_code == OK:
            self._enter(sid, "stopped", source="")
        elif result is not None:
            self._enter(
                sid, "error", reason=Message("Failed to stop on {node}: {error}", node=service.node, error=result.error)
            )
        elif not fencing.is_online(self.now, service.node):
            self._revoke(sid, service)

    def _stopped(self, sid: str, service: Service) -> None:
        wanted = self.now.resources[sid].state
        if not fencing.is_online(self.now, service.node):
            if wanted == "started" or (wanted == "stopped" and self._mode(service.node) != "maintenance"):
                self._revoke(sid, service)
        elif not (service.cmd and self._obey(sid, service)) and wanted == "started":
            self._enter(sid, "request_start")

    def _moving(self, sid: str, service: Service) -> None:
        result, node = self._result(service), self._owners[sid]
        if node != service.node:
            is_back = node == service.maintenance_node
            self._go_on(sid, self._note(sid, node=node, maintenance_node="" if is_back else service.maintenance_node))
        elif result is not None and result.exit_code == RUNS_ALREADY:
            self._go_on(sid, service)
        elif result is not None and result.exit_code != OK:
            reason = Message("Failed to migrate to {target}: {error}", target=service.target, error=result.error)
            self._go_on(sid, self._note(sid, moves_s=self.now.now_s + int(MOVE_AGAIN_S)), reason)
        elif not fencing.is_online(self.now, service.node):
            self._revoke(sid, service)
        elif result is not None:  # it went, and somebody has brought it back
            self._go_on(sid, service)

    def _fence(self, sid: str, service: Service) -> None:
        node, fence = service.node, self.status.fences.get(service.node)
        if fencing.is_online(self.now, node) or node != self._owners[sid]:
            self._go_on(sid, self._note(sid, node=self._owners[sid]))
        elif fence is None:
            self._revoke(sid, service)
        elif fencing.has_ended(self.now, fence, sid, node, self._confirmed):
            self._enter(sid, "recovery")

    def _recovery(self, sid: str, service: Service) -> None:
        fence = self.status.fences.get(service.node)
        if fence is None or not fence.proof or service.node != self._owners[sid]:
            return self._fence(sid, service)
        choice = self.placing.choose(sid, "best", alone=True)
        if choice.node:
            cause = fencing.explain(fence.proof, service.node)
            self.outcome.moves.append(Move(sid, "recover", service.node, choice.node, cause, choice.reason))
            self._owners[sid] = choice.node
            self._go_on(sid, self._note(sid, node=choice.node, source=service.node, failed_nodes=()))
        elif self.now.resources[sid].state == "disabled":
            self._enter(sid, "stopped")
        else:
            self._note(sid, reason=choice.reason)
        return None

    def _freeze(self, sid: str, service: Service) -> None:
        if fencing.is_online(self.now, service.node):
            if self._mode(service.node) in ("active", "maintenance"):
                self._go_on(sid, service)
        elif self._mode(service.node) != "restart" or service.node in self._confirmed:
            self._revoke(sid, service)
        else:
            self._mark(service.node)  # so that somebody can say that it will not come back

    def _error(self, sid: str, service: Service) -> None:
        if self.now.resources[sid].state == "disabled":
            self._enter(sid, "stopped", failed_nodes=(), cmd=())

    # --- changes ------------------------------------------------------------------------------------------------------

    def _new(self, sid: str) -> Service:
        state = "request_start" if self.now.resources[sid].state == "started" else "request_stop"
        return Service(state, self._owners[sid], self._uid())

    def _go_on(self, sid: str, service: Service, reason: str = "") -> None:
        self._enter(sid, "started" if self.now.resources[sid].state == "started" else "request_stop", reason=reason)

    def _revoke(self, sid: str, service: Service) -> None:
        self._mark(service.node)
        self._enter(sid, "fence", reason=Message("{node} is not responding.", node=service.node))

    def _mark(self, node: str) -> None:
        self.status.fences.setdefault(node, Fence(self.status.serial + 1, self.now.now_s))

    def _move(self, sid: str, state: str, choice: Choice, cause: str) -> None:
        how = "relocate" if state == "request_start_balance" else state
        self.outcome.moves.append(Move(sid, how, self.services[sid].node, choice.node, cause, choice.reason))
        self._enter(sid, state, target=choice.node, reason=cause)

    def _enter(self, sid: str, state: str, **more: object) -> None:
        fresh = {"state": state, "uid": self._uid(), "target": "", "running": 0, "timeout": None, "reason": ""}
        self.outcome.steps.append((sid, self._note(sid, **fresh | more)))

    def _note(self, sid: str, **changes: object) -> Service:
        self.placing.loads.count(sid, self.services[sid], -1)
        service = self.services[sid] = replace(self.services[sid], **changes)
        self.placing.loads.count(sid, service)
        return service

    def _uid(self) -> str:
        """With the time, for a status that was lost begins its serials anew."""
        self._uids += 1
        return f"{self.now.now_s:x}.{self.status.serial + 1}.{self._uids}"

    def _result(self, service: Service) -> Result | None:
        return self.now.agents.get(service.node, UNHEARD).results.get(service.uid)

    def _mode(self, node: str) -> str:
        return self.now.agents.get(node, UNHEARD).mode


def _way_of(sid: str) -> str:
    return "migrate" if sid.startswith("vm:") else "relocate"
