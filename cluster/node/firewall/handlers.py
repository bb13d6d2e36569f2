"""Handlers and permission checks for the firewall: its config, pending changes, reachability, state and log."""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass

from cluster.control import firewall_requests as requests
from cluster.errors import Conflict, wrong_field
from cluster.firewall.edits import Edit
from cluster.firewall.filters import is_on
from cluster.firewall.findings import skipped_lines
from cluster.firewall.protocols import MACROS
from cluster.guests.keys import Kind
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.firewall.assembly import Firewall
from cluster.node.firewall.changes import Caller
from cluster.node.firewall.environment import is_address
from cluster.node.firewall.files import CLUSTER, level_of, path_of
from cluster.node.firewall.reach import connect
from cluster.node.outgoing.permission import demand_network
from cluster.replica.operations import digest_of

TRIAL_S_MAX = 3600


def _audit_privilege(place: str) -> str:
    return "VM.Audit" if place.startswith("/vms/") else "Sys.Audit"


def _may_read(rights: Rights, request: requests.ReadFirewall) -> None:
    rights.demand(request.user, request.place, _audit_privilege(request.place))


def _may_change(rights: Rights, request: requests.ChangeFirewall | requests.EndFirewallTrial) -> None:
    privilege = "VM.Config.Network" if request.place.startswith("/vms/") else "Sys.Modify"
    rights.demand(request.user, request.place, privilege)


@dataclass(frozen=True)
class FirewallHandlers:
    node: str
    firewall: Firewall
    containers: ContainerHost
    rights: Rights

    @handles(requests.ReadFirewall, _may_read)
    async def read(self, request: requests.ReadFirewall) -> requests.FirewallConfig:
        return self.firewall.changes.shown(request.place)

    @handles(requests.FirewallNames, require.active_user)
    async def names(self, request: requests.FirewallNames) -> requests.SharedNames:
        file = self.firewall.files.read(CLUSTER)
        return {
            "macros": MACROS,
            "aliases": {row["name"]: row.get("comment", "") for row in file.aliases},
            "groups": {name: each.comment for name, each in file.groups.items()},
            "sets": {name: each.comment for name, each in file.sets.items()},
            "digest": digest_of(self.firewall.files.text(CLUSTER)),
        }

    @handles(requests.ChangeFirewall, _may_change)
    async def change(self, request: requests.ChangeFirewall) -> None:
        if not 0 <= request.trial_s <= TRIAL_S_MAX:
            raise wrong_field("trial", f"must be at most {TRIAL_S_MAX} seconds")
        edit = Edit(request.part, request.act, request.values, request.item, request.section)
        caller = Caller(request.user, request.address.removeprefix("::ffff:"), request.trial_s, request.digest)
        await self.firewall.changes.change(request.place, edit, caller)

    @handles(requests.FirewallTrials, require.active_user)
    async def list_pending(self, request: requests.FirewallTrials) -> list[requests.PendingChange]:
        pending, loading = self.firewall.trials.all(), self.firewall.loading
        return [
            {
                "place": place,
                "until": trial.until_s,
                "ready": int(trial.record in loading.tried or bool(loading.problem)),
            }
            for place in self.firewall.files.places()
            if (trial := pending.get(path_of(place))) and self.rights.may(request.user, place, _audit_privilege(place))
        ]

    @handles(requests.FirewallReverts, require.active_user)
    async def list_reverted(self, request: requests.FirewallReverts) -> list[requests.RevertedChange]:
        reverted = self.firewall.trials.reverted()
        return [
            {"place": place, "time": reverted[path_of(place)]}
            for place in (self.firewall.files.places() if reverted else ())
            if path_of(place) in reverted and self.rights.may(request.user, place, _audit_privilege(place))
        ]

    @handles(requests.EndFirewallTrial, _may_change)
    async def confirm_or_revert(self, request: requests.EndFirewallTrial) -> None:
        firewall, path = self.firewall, path_of(request.place)
        trial = firewall.trials.of(path)
        affects_node = request.place in (CLUSTER, f"/nodes/{self.node}")
        could_lock_out = affects_node and is_on(firewall.files.read(CLUSTER), time.time())
        if request.keep and could_lock_out and trial and trial.record not in firewall.loading.tried:
            raise Conflict(firewall.loading.problem or Message("The change has not been applied yet. Try again."))
        await firewall.trials.end(path, request.user, keep=request.keep)

    @handles(requests.ExplainReach, require.audit)
    async def explain(self, request: requests.ExplainReach) -> requests.Reachability:
        reach = self.firewall.reach
        ends = reach.end("from", request.sender), reach.end("to", request.receiver)
        for place in filter(None, (end.place for end in ends)):
            self.rights.demand(request.user, place, _audit_privilege(place))
        return reach.explain(*ends, request.proto, request.dport, request.sport)

    @handles(requests.TryReach, require.active_user)
    async def test_connection(self, request: requests.TryReach) -> str:
        if not is_address(request.dest):
            raise wrong_field("dest", "must be an IP address")
        demand_network(self.rights, request.user, self.node)
        if not request.vmid:
            return await connect(request.dest, request.dport)
        self.rights.demand(request.user, f"/vms/{request.vmid}", "VM.Console")
        if self.firewall.files.guests.here(request.vmid).kind is not Kind.CONTAINER:
            raise Conflict(Message("Only TCP connections from a node or a container can be tested."))
        return await connect(request.dest, request.dport, await self.containers.entering(request.vmid))

    @handles(requests.FirewallStatus, require.active_user)
    async def status(self, request: requests.FirewallStatus) -> requests.FirewallState:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Audit")
        firewall, loading = self.firewall, self.firewall.loading
        if not firewall.trials.all():  # a pending change is loaded only after its response has been sent
            await loading.look(check=True)
        status = requests.FirewallState(
            state="off", problem=loading.problem, local_network=firewall.files.network(self.node).local
        )
        if loading.problem:
            status["state"] = "failed"
        elif loading.is_active:
            status["state"] = "on" if firewall.is_real else "pretended"
        return status

    @handles(requests.FirewallRuleset, require.root)
    async def ruleset(self, request: requests.FirewallRuleset) -> str:
        loading = self.firewall.loading
        await loading.look(reload=request.reload)
        if loading.problem:
            raise Conflict(loading.problem)
        return loading.ruleset

    @handles(requests.FirewallWarnings, require.root)
    async def warnings(self, request: requests.FirewallWarnings) -> list[str]:
        files = self.firewall.files
        loaded = [each for each in files.places() if not each.startswith("/nodes/") or each == f"/nodes/{self.node}"]
        filters, warnings = files.filters(), []
        for place in loaded:
            lines = await asyncio.to_thread(skipped_lines, files.text(place), level_of(place), filters)
            warnings += [f"{path_of(place)}: {line}" for line in lines]
        return warnings

    @handles(requests.FirewallLog, require.active_user)
    async def log(self, request: requests.FirewallLog) -> list[requests.LoggedPacket]:
        if request.vmid:
            self.rights.demand(request.user, f"/vms/{request.vmid}", "VM.Console")
        else:
            self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Syslog")
        return [line for line in self.firewall.packets.lines if request.vmid in (0, line["vmid"])]
