"""Requests about firewalls: their files, trials, what reaches what, and this node's own state and log."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from cluster.control import firewall_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import Conflict, wrong_field
from cluster.firewall.edits import Edit
from cluster.firewall.filters import is_on
from cluster.firewall.protocols import MACROS
from cluster.guests.keys import Kind
from cluster.message import Message
from cluster.node.firewall.changes import Asker
from cluster.node.firewall.files import CLUSTER, level_of, path_of
from cluster.node.firewall.reach import connect
from cluster.node.firewall.surroundings import is_address
from cluster.node.handlers.downloads import demand_network
from cluster.replica.operations import digest_of

if TYPE_CHECKING:
    from cluster.node.parts import Parts

TRIAL_S_MAX = 3600


def handlers(node: Parts) -> dict[type[Request], Handler]:
    firewall, rights, own = node.firewall, node.access.rights, f"/nodes/{node.options.name}"

    async def read(request: ask.ReadFirewall) -> Any:
        return firewall.changes.shown(request.place)

    async def names(_request: ask.FirewallNames) -> Any:
        file = firewall.files.read(CLUSTER)
        return {
            "macros": MACROS, "aliases": {row["name"]: row.get("comment", "") for row in file.aliases},
            "groups": {name: each.comment for name, each in file.groups.items()},
            "sets": {name: each.comment for name, each in file.sets.items()},
            "digest": digest_of(firewall.files.text(CLUSTER)),
        }  # fmt: skip

    async def change(request: ask.ChangeFirewall) -> None:
        if not 0 <= request.trial_s <= TRIAL_S_MAX:
            raise wrong_field("trial", f"must be at most {TRIAL_S_MAX} seconds")
        edit = Edit(request.part, request.act, request.values, request.item, request.section)
        asker = Asker(request.user, request.address.removeprefix("::ffff:"), request.trial_s, request.digest)
        await firewall.changes.change(request.place, edit, asker)

    async def trials(request: ask.FirewallTrials) -> Any:
        running = firewall.trials.all()
        return [
            {"place": place, "until": running[path_of(place)].until_s}
            for place in firewall.files.places()
            if path_of(place) in running and rights.may(request.user, place, _audit(place))
        ]

    async def end_trial(request: ask.EndFirewallTrial) -> None:
        trial = firewall.trials.of(path := path_of(request.place))
        could_shut_out = request.place in (CLUSTER, own) and is_on(firewall.files.read(CLUSTER), time.time())
        if request.keep and could_shut_out and trial and trial.record not in firewall.loading.tried:
            raise Conflict(firewall.loading.problem or Message("The change has not been applied yet. Try again."))
        await firewall.trials.end(path, request.user, keep=request.keep)

    async def explain(request: ask.ExplainReach) -> Any:
        ends = firewall.reach.end("from", request.sender), firewall.reach.end("to", request.receiver)
        for place in filter(None, (each.place for each in ends)):
            rights.demand(request.user, place, _audit(place))
        return firewall.reach.explain(*ends, request.proto, request.dport)

    async def attempt(request: ask.TryReach) -> Any:
        if not is_address(request.dest):
            raise wrong_field("dest", "must be an IP address")
        demand_network(rights, request.user, node.options.name)
        if not request.vmid:
            return await connect(request.dest, request.dport)
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Console")
        if node.guests.files.here(request.vmid).kind is not Kind.CONTAINER:
            raise Conflict("A connection is tried by TCP, from a node or a container.")
        return await connect(request.dest, request.dport, await node.guests.containers.host.entering(request.vmid))

    async def status(request: ask.FirewallStatus) -> Any:
        rights.demand(request.user, own, "Sys.Audit")
        if not firewall.trials.all():  # those are loaded once their page has its answer
            await firewall.loading.look()
        problem, running = firewall.loading.problem, "on" if firewall.is_real else "pretended"
        state = "failed" if problem else running if firewall.loading.is_active else "off"
        return {"state": state, "problem": problem, "local_network": firewall.files.network(node.options.name).local}

    async def logged(request: ask.FirewallLog) -> Any:
        rights.demand(request.user, *((f"/vms/{request.vmid}", "VM.Console") if request.vmid else (own, "Sys.Syslog")))
        return [line for line in firewall.packets.lines if request.vmid in (0, line["vmid"])]

    return {
        ask.ReadFirewall: read, ask.FirewallNames: names, ask.ChangeFirewall: change, ask.FirewallTrials: trials,
        ask.EndFirewallTrial: end_trial, ask.ExplainReach: explain, ask.TryReach: attempt, ask.FirewallStatus: status,
        ask.FirewallLog: logged,
    }  # fmt: skip


def _audit(place: str) -> str:
    return "VM.Audit" if level_of(place) == "guest" else "Sys.Audit"
