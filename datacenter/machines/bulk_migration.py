"""Checks the migration of several guests to one node. Each source node plans its own guests."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from typing import Any

from django.utils.translation import gettext

from cluster.control.preview_requests import Consequence, PreviewArrivals, PreviewColocation
from cluster.errors import Conflict, QuireError
from cluster.events.task_text import guest_label
from cluster.message import joined
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.sheets.consequences import unchecked
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges

PATH = "/nodes/{node}/migrateall"
COMBINED_S = 20.0  # includes a survey of the target


async def require_compatible(request: Any, guests: Sequence[Values]) -> None:
    """Otherwise the fastest guest of an anti-affinity rule would migrate, and the others would fail."""
    if conflicts := await _conflicts(request, guests):
        raise Conflict(next(iter(conflicts.values())))


async def check(guests: Sequence[Values], request: Any, values: dict[str, Any]) -> list[Consequence]:
    target, conflicts, slots = values["target"], await _conflicts(request, guests), asyncio.Semaphore(8)
    found, by_node, all_plans = list[Consequence](), dict[str, list[int]](), list[Values]()
    for row in guests:
        subject = guest_label(row["vmid"], row["name"])
        if reason := conflicts.get(str(row["vmid"])):
            found.append({"level": "bad", "subject": subject, "text": reason})
        elif row["node"] == target:
            found.append({"level": "info", "subject": subject, "text": gettext("The guest is already on this node.")})
        else:
            by_node.setdefault(row["node"], []).append(row["vmid"])

    async def of_node(node: str) -> list[Consequence]:
        params = {"node": node, "target": target, "vms": ",".join(map(str, by_node[node]))}
        try:
            async with slots:
                plans = await internal_call.ask(request, "GET", PATH, params)
        except QuireError as error:
            return [unchecked(error, gettext("Guests on {node} not checked").format(node=node))]
        all_plans.extend(plans)
        return [each for plan in plans for each in _of_plan(plan, is_selected=plan["vmid"] in by_node[node])]

    found += [each for part in await asyncio.gather(*map(of_node, by_node)) for each in part]
    return await _combined(request, all_plans, target) + found


async def check_node(request: Any, values: dict[str, Any]) -> list[Consequence]:
    """For all guests of the node whose page is open."""
    params = {"node": request.resolver_match.kwargs["name"], "target": values["target"]}
    plans = await internal_call.ask(request, "GET", PATH, params)
    found = [each for plan in plans for each in _of_plan(plan, is_selected=True)]
    return await _combined(request, plans, values["target"]) + found


async def _combined(request: Any, plans: Sequence[Values], target: str) -> list[Consequence]:
    privs = await Privileges.of(request)
    possible = (plan["vmid"] for plan in plans if not plan["hindrances"])
    vmids = [vmid for vmid in possible if privs.holds("VM.Migrate", f"/vms/{vmid}")]
    try:
        return await gateway.call(PreviewArrivals(vmids, target, privs.user), COMBINED_S) if vmids else []
    except QuireError as error:
        return [unchecked(error)]


async def _conflicts(request: Any, guests: Sequence[Values]) -> dict[str, str]:
    privs = await Privileges.of(request)
    vmids = [row["vmid"] for row in guests if privs.holds("VM.Migrate", f"/vms/{row['vmid']}")]
    return await gateway.call(PreviewColocation(vmids, privs.user)) if len(vmids) > 1 else {}


def _of_plan(plan: Values, *, is_selected: bool) -> Iterator[Consequence]:
    subject = guest_label(plan["vmid"], plan["name"])
    for each in plan["hindrances"]:
        yield {"level": "bad", "subject": subject, "text": joined((each["cause"], each["way_out"]))}
    if plan["hindrances"]:
        return
    warnings = [joined((each["cause"], each["way_out"])) for each in plan["losses"]]
    if not is_selected:
        warnings.append(gettext("Also migrates, because an HA rule keeps it with a selected guest."))
    if plan["restarts"]:
        warnings.append(gettext("Restart migration: the container is copied, shut down and started on the target."))
    for text in warnings:
        yield {"level": "warning", "subject": subject, "text": text}
    if not warnings:
        live = gettext("Live migration: the VM keeps running.")
        text = live if plan["running"] else gettext("Offline migration: the guest stays stopped.")
        yield {"level": "good", "subject": subject, "text": text}
