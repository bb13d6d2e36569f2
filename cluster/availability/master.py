"""One round of the cluster resource manager (CRM): a pure function from its inputs to the next status.

The resource states and their transitions are Proxmox VE's. A round with nothing to do returns an equal status.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace

from cluster.availability import balance, disk_locks, fencing
from cluster.availability.inputs import Inputs
from cluster.availability.placement import Choice, Placement
from cluster.availability.status import ALREADY_RUNNING, MOVING, OK, Disarm, Fence, Result, Service, Status
from cluster.availability.timing import MOVE_RETRY_S
from cluster.message import Message

PASSES_MAX = 16  # no resource goes through more states in one round
IN_TRANSIT = (*MOVING, "fence", "recovery")


class Move(msgspec.Struct, frozen=True):
    sid: str
    how: str  # recover, migrate or relocate
    source: str
    target: str
    cause: str  # why the guest leaves the source
    reason: str  # why this target was chosen


@dataclass(slots=True)
class Outcome:
    status: Status
    moves: list[Move] = field(default_factory=list)
    transitions: list[tuple[str, Service]] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)  # commands
    is_imbalanced: bool = False
    stopped: list[str] = field(default_factory=list)  # the resources whose requested state a stop command changed


def decide(inputs: Inputs) -> Outcome:
    return _Round(inputs).run()


def initial_placement(inputs: Inputs) -> Placement:
    """The placement that a round would start from."""
    return _Round(inputs).placement


class _Round:
    def __init__(self, inputs: Inputs) -> None:
        self.inputs, old = inputs, inputs.status
        self.status = replace(old, master_node=inputs.master, service_status={}, node_request=dict(old.node_request))
        self.outcome, self.services, self._confirmed = Outcome(self.status), self.status.service_status, set[str]()
        self._uids, self._disarm = 0, ""
        self._owners = {sid: guest.node for sid, guest in inputs.guests.items()}
        for sid in sorted(inputs.resources.keys() & inputs.guests, key=lambda sid: (inputs.guests[sid].order, sid)):
            if inputs.resources[sid].state != "ignored":
                self.services[sid] = old.service_status.get(sid) or self._new(sid)
        commands = filter(None, map(str.split, inputs.commands))
        self._resource_commands = [words for words in commands if not self._apply_cluster_command(words)]
        self.status.fences = fencing.current_fences(inputs, self._confirmed)
        self.status.node_status = fencing.node_states(inputs, self.status)
        self.placement = Placement(inputs, self.status)
        for sid in self.services:  # first, because each placement depends on the nodes of the other guests
            self._follow_config(sid)
        self._handlers: dict[str, Callable[[str, Service], None]] = {
            "request_start": self._request_start, "started": self._started, "request_stop": self._request_stop,
            "stopped": self._stopped, "fence": self._fence, "recovery": self._recovery, "freeze": self._freeze,
            "error": self._error, **dict.fromkeys(MOVING, self._moving),
        }  # fmt: skip

    def run(self) -> Outcome:
        status = self.status
        for words in self._resource_commands:
            if status.disarm or not self._queue(words):
                self.outcome.refused.append(" ".join(words))
        if self._disarm and not status.disarm:
            status.disarm = Disarm(self._disarm)
        if not status.disarm:
            self._rebalance()
        for _ in range(PASSES_MAX):
            before = len(self.outcome.transitions)
            for sid in self.services:
                self._step(sid)
            if len(self.outcome.transitions) == before:
                break
        if status.disarm:
            modes = {self.inputs.agents[node].mode for node in self.inputs.agents if self.inputs.is_online(node)}
            status.disarm = replace(status.disarm, state="disarmed" if modes <= {"disarm"} else "disarming")
        status.node_status = fencing.node_states(self.inputs, status)
        if status != self.inputs.status:
            status.serial, status.timestamp = status.serial + 1, self.inputs.now_s
        return self.outcome

    # --- commands -----------------------------------------------------------------------------------------------------

    def _apply_cluster_command(self, words: list[str]) -> bool:
        """Apply a command about a node or the cluster. Returns False for any other command."""
        match words:
            case ["enable-node-maintenance", node] if node in self.inputs.hosts:
                self.status.node_request[node] = {"maintenance": 1}
            case ["disable-node-maintenance", node]:
                self.status.node_request.pop(node, None)
            case ["disarm-ha", "freeze" | "ignore" as mode]:
                self._disarm = mode
            case ["arm-ha"]:
                self.status.disarm, self.status.is_copy, self._disarm = None, False, ""
            case ["node-is-off", node, serial] if node in self.inputs.status.fences:
                if serial == str(self.inputs.status.fences[node].serial) and not self.inputs.is_online(node):
                    self._confirmed.add(node)
            case _:
                return False
        return True

    def _queue(self, words: list[str]) -> bool:
        """Attach a command to its resource until the state allows it. Returns False if it is refused."""
        match words:
            case ["stop", sid, seconds] if sid in self.services and seconds.isdecimal() and len(seconds) < 9:
                self._update(sid, cmd=("stop", seconds))
                if (resource := self.inputs.resources[sid]).state == "started":  # or it would be started again
                    requested = {**self.inputs.resources, sid: replace(resource, state="stopped")}
                    self.inputs = replace(self.inputs, resources=requested)
                    self.outcome.stopped.append(sid)
            case ["retry", sid] if sid in self.services:
                if self.services[sid].state == "error":
                    self._resume(sid, self._update(sid, failed_nodes=(), cmd=()))
            case ["migrate" | "relocate" as how, sid, node] if sid in self.services and node in self.placement.eligible:
                if self.placement.blocking(sid, node) or self.placement.unmet_requirement(sid, node):
                    return False
                for each in self.placement.bundle(sid):
                    self._update(each, cmd=(how, node, Message("Requested by a user.")))
            case _:
                return False
        return True

    def _rebalance(self) -> None:
        self.outcome.is_imbalanced = balance.is_imbalanced(self.inputs, self.placement)
        if self.outcome.is_imbalanced and self.inputs.uneven_s >= self.inputs.settings.hold_s:
            self.outcome.is_imbalanced = False
            if move := balance.best_move(self.inputs, self.placement):
                for each in self.placement.bundle(move[0]):
                    self._update(each, cmd=(_move_kind(each), move[1], Message("The load was unbalanced.")))

    # --- states -------------------------------------------------------------------------------------------------------

    def _follow_config(self, sid: str) -> None:
        """Adopt the node of a guest that was migrated without HA."""
        service = self.services[sid]
        if service.state not in IN_TRANSIT and service.node != self._owners[sid]:
            self._update(sid, node=self._owners[sid], uid=self._uid())

    def _step(self, sid: str) -> None:
        service, disarm = self.services[sid], self.status.disarm
        can_freeze = service.state in ("started", "stopped", "request_stop", "request_start")
        if disarm and service.state not in IN_TRANSIT:
            if can_freeze and disarm.mode == "freeze":
                self._enter(sid, "freeze", cmd=(), reason=Message("High availability is disarmed."))
        elif can_freeze and self._mode(service.node) == "restart":
            self._enter(sid, "freeze", reason=Message("{node} is restarting.", node=service.node))
        else:
            self._handlers.get(service.state, self._resume)(sid, service)

    def _request_start(self, sid: str, service: Service) -> None:
        may_move = self.inputs.settings.rebalance_on_start and self.inputs.is_online(service.node)
        choice = self.placement.choose(sid, "best") if may_move else Choice("")
        if choice.node in ("", service.node):
            self._enter(sid, "started")
        else:
            self._move(sid, "request_start_balance", choice, Message("Placement at guest start."))

    def _started(self, sid: str, service: Service) -> None:
        if not self.inputs.is_online(service.node):
            return self._revoke(sid, service)
        if self.status.node_status[service.node] == "maintenance":
            service = self._update(sid, maintenance_node=service.maintenance_node or service.node)
        elif service.maintenance_node == service.node:
            service = self._update(sid, maintenance_node="")
        if self.inputs.resources[sid].state != "started":
            return self._begin_stop(sid, service)
        if service.cmd and self._run_command(sid, service):
            return None
        result = self._result(service)
        if result is not None and result.exit_code != OK:
            return self._on_start_failure(sid, service, result)
        if result is not None and not service.running:
            self._update(sid, running=1, failed_nodes=(), source="", reason="")
        elif service.uid in self.inputs.agent(service.node).lock_waits:
            self._update(sid, reason=disk_locks.reason(service.source))
        if self.inputs.guests[sid].locked or service.failed_nodes or service.moves_s > self.inputs.now_s:
            return None
        if self.services[sid].source:  # its replica is not activated yet
            return None
        if self.placement.awaits_companion(sid):
            return None
        choice = self.placement.choose(sid, "stay")
        if choice.node not in ("", service.node):
            if self.status.node_status[service.node] == "maintenance":
                cause: str = Message("{node} is in maintenance mode.", node=service.node)
            else:
                cause = self.placement.violation(sid, choice.node) or Message("A more suitable node is available.")
            self._move(sid, _move_kind(sid), choice, cause)
        return None

    def _on_start_failure(self, sid: str, service: Service, result: Result) -> None:
        cause = Message("Failed to start on {node}: {error}", node=service.node, error=result.error)
        failed = self._update(sid, failed_nodes=(*service.failed_nodes, service.node), running=0).failed_nodes
        if len(failed) > self.inputs.resources[sid].max_relocate:
            self._enter(sid, "error", reason=cause)
        elif (choice := self.placement.choose(sid, "next")).node:
            self._move(sid, _move_kind(sid), choice, cause)
        else:
            self._update(sid, uid=self._uid(), reason=cause)

    def _begin_stop(self, sid: str, service: Service) -> None:
        is_timed = service.cmd[:1] == ("stop",) and service.cmd[-1].isdecimal()
        timeout, cmd = (int(service.cmd[-1]), ()) if is_timed else (None, service.cmd)
        self._enter(sid, "request_stop", timeout=timeout, cmd=cmd, failed_nodes=())

    def _run_command(self, sid: str, service: Service) -> bool:
        """Consume the resource's queued command. Returns whether its state changed."""
        how, node, *cause = *service.cmd, ""
        if how == "stop" and node.isdecimal() and service.state == "started":
            self._begin_stop(sid, service)
            return True
        self._update(sid, cmd=())
        if how in ("migrate", "relocate") and node != service.node and node in self.placement.eligible:
            self._move(sid, how, Choice(node), cause[0])
            return True
        return False

    def _request_stop(self, sid: str, service: Service) -> None:
        result = self._result(service)
        if result is not None and result.exit_code == OK:
            self._enter(sid, "stopped", source="")
        elif result is not None:
            reason = Message("Failed to stop on {node}: {error}", node=service.node, error=result.error)
            self._enter(sid, "error", reason=reason)
        elif not self.inputs.is_online(service.node):
            self._revoke(sid, service)

    def _stopped(self, sid: str, service: Service) -> None:
        requested = self.inputs.resources[sid].state
        if not self.inputs.is_online(service.node):
            if requested == "started" or (requested == "stopped" and self._mode(service.node) != "maintenance"):
                self._revoke(sid, service)
        elif not (service.cmd and self._run_command(sid, service)) and requested == "started":
            self._enter(sid, "request_start")

    def _moving(self, sid: str, service: Service) -> None:
        result, node = self._result(service), self._owners[sid]
        if node != service.node:
            return_to = "" if node == service.maintenance_node else service.maintenance_node
            self._resume(sid, self._update(sid, node=node, maintenance_node=return_to))
        elif result is not None and result.exit_code == ALREADY_RUNNING:
            self._resume(sid, service)
        elif result is not None and result.exit_code != OK:
            reason = Message("Failed to migrate to {target}: {error}", target=service.target, error=result.error)
            self._resume(sid, self._update(sid, moves_s=self.inputs.now_s + int(MOVE_RETRY_S)), reason)
        elif not self.inputs.is_online(service.node):
            self._revoke(sid, service)
        elif result is not None:  # it was migrated back without HA
            self._resume(sid, service)

    def _fence(self, sid: str, service: Service) -> None:
        node, fence = service.node, self.status.fences.get(service.node)
        if self.inputs.is_online(node) or node != self._owners[sid]:
            self._resume(sid, self._update(sid, node=self._owners[sid]))
        elif fence is None:
            self._revoke(sid, service)
        elif fencing.is_fenced(self.inputs, fence, sid, node, self._confirmed):
            self._enter(sid, "recovery")

    def _recovery(self, sid: str, service: Service) -> None:
        fence = self.status.fences.get(service.node)
        if fence is None or not fence.proof or service.node != self._owners[sid]:
            return self._fence(sid, service)
        choice = self.placement.choose(sid, "best", failover=True)
        if choice.node:
            cause = fencing.explain(fence.proof, service.node)
            self.outcome.moves.append(Move(sid, "recover", service.node, choice.node, cause, choice.reason))
            self._owners[sid] = choice.node
            self._resume(sid, self._update(sid, node=choice.node, source=service.node, failed_nodes=()))
        elif self.inputs.resources[sid].state == "disabled":
            self._enter(sid, "stopped")
        else:
            self._update(sid, reason=choice.reason)
        return None

    def _freeze(self, sid: str, service: Service) -> None:
        if self.inputs.is_online(service.node):
            if self._mode(service.node) in ("active", "maintenance"):
                self._resume(sid, service)
        elif self._mode(service.node) != "restart" or service.node in self._confirmed:
            self._revoke(sid, service)
        else:
            self._add_fence(service.node)  # lets an administrator confirm that the node is off

    def _error(self, sid: str, service: Service) -> None:
        if self.inputs.resources[sid].state == "disabled":
            self._enter(sid, "stopped", failed_nodes=(), cmd=())

    # --- changes ------------------------------------------------------------------------------------------------------

    def _new(self, sid: str) -> Service:
        state = "request_start" if self.inputs.resources[sid].state == "started" else "request_stop"
        return Service(state, self._owners[sid], self._uid())

    def _resume(self, sid: str, service: Service, reason: str = "") -> None:
        self._enter(sid, "started" if self.inputs.resources[sid].state == "started" else "request_stop", reason=reason)

    def _revoke(self, sid: str, service: Service) -> None:
        self._add_fence(service.node)
        self._enter(sid, "fence", reason=Message("{node} is not responding.", node=service.node))

    def _add_fence(self, node: str) -> None:
        self.status.fences.setdefault(node, Fence(self.status.serial + 1, self.inputs.now_s))

    def _move(self, sid: str, state: str, choice: Choice, cause: str) -> None:
        how = "relocate" if state == "request_start_balance" else state
        self.outcome.moves.append(Move(sid, how, self.services[sid].node, choice.node, cause, choice.reason))
        self._enter(sid, state, target=choice.node, reason=cause)

    def _enter(self, sid: str, state: str, **fields: object) -> None:
        defaults = {"state": state, "uid": self._uid(), "target": "", "running": 0, "timeout": None, "reason": ""}
        self.outcome.transitions.append((sid, self._update(sid, **defaults | fields)))

    def _update(self, sid: str, **changes: object) -> Service:
        self.placement.loads.count(sid, self.services[sid], -1)
        service = self.services[sid] = replace(self.services[sid], **changes)
        self.placement.loads.count(sid, service)
        return service

    def _uid(self) -> str:
        """Includes the time, because the serials restart if the status file is lost."""
        self._uids += 1
        return f"{self.inputs.now_s:x}.{self.status.serial + 1}.{self._uids}"

    def _result(self, service: Service) -> Result | None:
        return self.inputs.agent(service.node).results.get(service.uid)

    def _mode(self, node: str) -> str:
        return self.inputs.agent(node).mode


def _move_kind(sid: str) -> str:
    return "migrate" if sid.startswith("vm:") else "relocate"
