"""`pvecm delnode`, `removed` and `undo removal`: remove another node, and undo the removal."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag
from cluster.cli.membership import EVACUATE, EVACUATION_S, REQUEST_S
from cluster.cli.output import numbered, present, show, show_plan, style_of
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.membership_requests import RemovalResult, RemovalUndone

COMMANDS = Commands(common=(FORMAT,))
NODE = argument("node", "Node name")


@COMMANDS.add(
    "delnode",
    "Remove another node, online or offline, from the cluster.",
    NODE,
    flag("gone-for-good", "Declare the node and its disk permanently lost, so that half of the votes suffice"),
    EVACUATE,
    flag("retire-ceph", "Move the node's Ceph data and destroy its daemons first; an offline node counts as lost"),
    DRY_RUN,
)
def delnode(values: Values, daemon: BlockingClient) -> int:
    node, gone = values["node"], bool(values.get("gone-for-good"))
    first = {"evacuate": bool(values.get("evacuate")), "retire_ceph": bool(values.get("retire-ceph"))}
    if values.get("dry-run"):
        plan = daemon.call({"method": "cluster.removal-plan", "node": node}, REQUEST_S)
        if gone and plan["declarable"]:
            plan["obstacle"] = ""
        if not first["retire_ceph"] and (plan["online"] or not gone):
            plan["obstacle"] = plan["obstacle"] or plan.get("ceph", "")
        if any(first.values()):
            moves = plan["evacuation"] = daemon.call(
                {"method": "cluster.evacuation-plan", "node": node, **first}, REQUEST_S
            )
            plan["obstacle"] = plan["obstacle"] or moves["obstacle"]
            plan["warnings"] = [*plan["warnings"], *moves["warnings"]]
        present(plan, values, _plan_lines(plan), [plan["obstacle"], *plan["warnings"]])
        return 1 if plan["obstacle"] else 0
    request = {"method": "cluster.remove-node", "node": node, "gone": gone}
    if any(first.values()):
        started = daemon.call({**request, "task": True, **first}, REQUEST_S)
        return follow(values, daemon, started["upid"], EVACUATION_S)
    result: RemovalResult = daemon.call(request, REQUEST_S)
    advice = f"If someone else gets the disks of {node}, run 'pvecm rotate-keys'."
    present(
        {"node": node, "warnings": result["warnings"]},
        values,
        [advice] if sys.stdout.isatty() else [],
        warnings=result["warnings"],
    )
    return 0


def _plan_lines(plan: dict[str, Any]) -> Iterator[str]:
    yield f"{'':<10}{'nodes':>7}{'online':>8}{'votes':>7}{'needed':>8}  quorate"
    for label in ("before", "after"):
        state = plan[label]
        votes = f"{state['present_votes']:>7}{state['needed_votes']:>8}"
        yield f"{label:<10}{state['nodes']:>7}{state['online']:>8}{votes}  {'yes' if state['quorate'] else 'no'}"
    yield from (f"{each['path']}: {each['what']}. {each['becomes']}" for each in plan["references"])
    if moves := plan.get("evacuation"):
        yield from (f"guest {each['vmid']}: {each['target'] or 'cannot be migrated'}" for each in moves["guests"])
        yield from (loss["cause"] for each in moves["guests"] for loss in each.get("losses", ()))
        yield from (f"replication job {each['id']}: {each['target'] or 'ends'}" for each in moves["jobs"])
        yield from (f"stays on {plan['node']}: {each['volid']}" for each in moves["data"])
    yield from numbered(plan["order"])


@COMMANDS.add("removed", "List the nodes that were removed or have left.")
def removed(values: Values, daemon: BlockingClient) -> None:
    show(daemon.call({"method": "cluster.removed-nodes"}, REQUEST_S), style_of(values))


@COMMANDS.add("undo removal", "Undo the removal of a node, within 24 hours.", NODE, DRY_RUN)
def undo_removal(values: Values, daemon: BlockingClient) -> int:
    node = values["node"]
    if values.get("dry-run"):
        return show_plan(daemon.call({"method": "cluster.plan-undo-removal", "node": node}, REQUEST_S), values)
    result: RemovalUndone = daemon.call({"method": "cluster.undo-removal", "node": node}, REQUEST_S)
    present({"node": node, "warnings": result["warnings"]}, values, warnings=result["warnings"])
    return 0
