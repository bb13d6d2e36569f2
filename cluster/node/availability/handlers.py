"""Handlers and permission checks for high availability."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from cluster import codec
from cluster.access.names import ROOT
from cluster.availability import decisions, fence_options
from cluster.availability.resources import guest_of
from cluster.availability.rules import NODE_AFFINITY
from cluster.control import availability_requests as requests
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.formats.sections import Section
from cluster.health import releases
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.availability.service import Availability
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog

RESOURCE_KEYS = ("state", "max_restart", "max_relocate", "failback", "auto-rebalance", "after", "comment", "group")
GROUP_KEYS = ("nodes", "restricted", "nofailback", "comment")
RULE_KEYS = ("resources", "nodes", "strict", "affinity", "disable", "comment")
AVOIDS_NODES = "0.5.0"  # the master of an earlier release would prefer the nodes of a negative rule
_CHANGE = require.privilege("Sys.Console", "/")


@dataclass(frozen=True)
class AvailabilityHandlers:
    ha: Availability
    cluster_log: ClusterLog
    rights: Rights

    @handles(requests.Resources, require.audit)
    async def resources(self, request: requests.Resources) -> requests.ConfigFile:
        return self.ha.report.resources()

    @handles(requests.ChangeResource, _CHANGE)
    async def change_resource(self, request: requests.ChangeResource) -> None:
        editor, values = self.ha.editor, _values(request, RESOURCE_KEYS)
        if request.act == "add":
            await editor.add_resource(request.sid, values, request.user)
        elif request.act == "change":
            await editor.change_resource(request.sid, values, request.user, request.digest)
        else:
            await editor.remove_resource(request.sid, request.user, purge=request.purge)

    @handles(requests.Rules, require.audit)
    async def rules(self, request: requests.Rules) -> requests.ConfigFile:
        return self.ha.report.rules(self.ha.nodes())

    @handles(requests.ChangeRule, _CHANGE)
    async def change_rule(self, request: requests.ChangeRule) -> None:
        values = _values(request, RULE_KEYS)
        type_ = next((each.type for each in self.ha.files.rules if each.name == request.rule), request.type)
        if (type_, values.get("affinity")) == (NODE_AFFINITY, "negative"):
            releases.require(self.ha.cluster_state(), AVOIDS_NODES)
        await self.ha.editor.change_rule(request.rule, request.act, request.type, values, request.user, request.digest)

    @handles(requests.HaGroups, require.audit)
    async def groups(self, request: requests.HaGroups) -> requests.ConfigFile:
        return self.ha.report.groups()

    @handles(requests.ChangeHaGroup, _CHANGE)
    async def change_group(self, request: requests.ChangeHaGroup) -> None:
        values = _values(request, GROUP_KEYS)
        await self.ha.editor.change_group(request.group, request.act, values, request.user, request.digest)

    @handles(requests.MoveResource, _CHANGE)
    async def move(self, request: requests.MoveResource) -> requests.MoveResult:
        sid = self.ha.editor.resource(request.sid)
        if self.ha.files.status.disarm:
            raise Conflict(Message("High availability is disarmed."))
        along, blocking = self.ha.editor.blocking(sid, self._require_node(request.node))
        if not blocking:
            await self.ha.editor.command(f"{request.how} {sid} {request.node}", request.user)
        causes = [{"sid": each.sid, "cause": each.cause} for each in blocking]
        return {"sid": sid, "requested-node": request.node, "comigrated-resources": along, "blocking-resources": causes}

    @handles(requests.Command, _CHANGE)
    async def command(self, request: requests.Command) -> None:
        editor, name, subject, user = self.ha.editor, request.command, request.subject, request.user
        if name == "stop":
            line = f"stop {editor.resource(subject)} {request.timeout_s}"
            return await editor.change_resource(subject, {"state": "stopped"}, user, command=line)
        if name == "retry":
            subject = editor.resource(subject)
        elif name == "node-is-off":
            if (fence := self.ha.files.status.fences.get(subject)) is None:
                raise Conflict(Message("No failover is waiting for {node} to be powered off.", node=subject[:64]))
            self.cluster_log.write(Message("{node} is confirmed to be off.", node=subject), user=user, tag="ha")
            subject = f"{subject} {fence.serial}"
        elif name == "disarm-ha" and subject not in ("freeze", "ignore"):
            raise wrong_field("resource-mode", Message("Must be freeze or ignore."))
        elif name.endswith("-maintenance"):
            self._require_node(subject)
        return await editor.command("arm-ha" if name == "arm-ha" else f"{name} {subject}", user)

    @handles(requests.GetHaStatus, require.audit)
    async def status(self, request: requests.GetHaStatus) -> requests.HaStatus:
        status = await self.ha.report.status(foreseen=request.foreseen)
        self._hide_names(request.user, status["services"])
        return status

    @handles(requests.StatusLines, require.audit)
    async def status_lines(self, request: requests.StatusLines) -> list[dict[str, str | int]]:
        return self.ha.report.status_lines()

    @handles(requests.SimulateFailure, require.audit)
    async def simulate(self, request: requests.SimulateFailure) -> list[requests.Failover]:
        failovers = self.ha.report.simulate_failure(set(map(self._require_node, request.nodes)), request.cut_off)
        self._hide_names(request.user, failovers)
        return failovers

    @handles(requests.Decisions, require.audit)
    async def list_decisions(self, request: requests.Decisions) -> list[requests.Decision]:
        return [codec.to_builtins(each) for each in decisions.history(self.ha.files.tree)]

    @handles(requests.Replay, require.audit)
    async def replay(self, request: requests.Replay) -> requests.ReplayedDecision:
        stored, moves = decisions.replay(self.ha.files.tree, request.serial)
        decision: requests.ReplayedDecision = codec.to_builtins(stored)
        decision["again"] = codec.to_builtins(moves)
        return decision

    @handles(requests.FenceDevices, require.audit)
    async def list_devices(self, request: requests.FenceDevices) -> list[requests.FenceDevice]:
        is_root = request.user == ROOT
        return [
            {"node": node, "agent": device.properties["agent"], "options": _public_options(device) if is_root else ""}
            for node, device in self.ha.driver.devices().items()
        ]

    @handles(requests.ChangeFenceDevice, require.root)  # a device's options can run programs
    async def change_device(self, request: requests.ChangeFenceDevice) -> None:
        lines = (line.partition("=") for line in request.options.reveal().splitlines() if line.strip())
        options = {name.strip().lstrip("-").lower(): value.strip() for name, _, value in lines}
        options |= {"password": request.password.reveal()} if request.password else {}
        node = self._require_node(request.node) if request.agent else request.node
        await self.ha.editor.change_fence_device(node, request.agent, options, request.user)

    @handles(requests.TryFenceDevice, _CHANGE)
    async def test_device(self, request: requests.TryFenceDevice) -> Literal["on", "off"]:
        if (device := self.ha.driver.devices().get(request.node)) is None:
            raise NotFound(Message("{node} has no fence device.", node=request.node[:64]))
        return "on" if await self.ha.driver.fence_agents.is_on(device) else "off"

    def _hide_names(self, user: str, rows: Iterable[requests.ServiceRow | requests.Failover]) -> None:
        for row in rows:
            if not self.rights.may(user, f"/vms/{guest_of(row['sid'])}", "VM.Audit"):
                row["name"] = ""

    def _require_node(self, name: str) -> str:
        if name not in self.ha.nodes():
            raise NotFound(Message("There is no node {name}.", name=name[:64]))
        return name


def _public_options(device: Section) -> str:
    options = device.properties.items()
    return "\n".join(f"{key}={value}" for key, value in options if key != "agent" and not fence_options.is_secret(key))


def _values(
    request: requests.ChangeResource | requests.ChangeRule | requests.ChangeHaGroup, keys: tuple[str, ...]
) -> dict[str, str | None]:
    if unknown := sorted({*request.values, *request.delete} - set(keys)):
        raise wrong_field(unknown[0][:64] if unknown[0] in request.values else "delete", "There is no such setting.")
    return {**request.values, **dict.fromkeys(request.delete)}
