"""Requests about high availability."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster import codec
from cluster.access.names import ROOT
from cluster.availability import decisions
from cluster.control import availability_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.availability import fence_devices

if TYPE_CHECKING:
    from cluster.node.parts import Parts

OF_RESOURCES = ("state", "max_restart", "max_relocate", "failback", "auto-rebalance", "after", "comment")
OBSOLETE = ("group",)  # rules replaced groups, but clients delete every setting that they do not set
OF_RULES = ("resources", "nodes", "strict", "affinity", "disable", "comment")


def handlers(node: Parts) -> dict[type[Request], Handler]:
    own = node.availability
    files, changes, report, devices = own.files, own.changes, own.report, own.driver.devices

    def member(name: str) -> str:
        if name not in own.nodes():
            raise NotFound(f"There is no node {name[:64]}.")
        return name

    async def resources(_request: ask.Resources) -> Any:
        return report.resources()

    async def change_resource(request: ask.ChangeResource) -> None:
        values = _values(request, OF_RESOURCES, OBSOLETE)
        if request.act == "add":
            await changes.add_resource(request.sid, values, request.user)
        elif request.act == "change":
            await changes.change_resource(request.sid, values, request.user, request.digest)
        else:
            await changes.remove_resource(request.sid, request.user, purge=request.purge)

    async def rules(_request: ask.Rules) -> Any:
        return report.rules(own.nodes())

    async def change_rule(request: ask.ChangeRule) -> None:
        values = _values(request, OF_RULES)
        await changes.change_rule(request.rule, request.act, request.type, values, request.user, request.digest)

    async def move(request: ask.MoveResource) -> Any:
        sid = changes.resource(request.sid)
        if files.status.disarm:
            raise Conflict(Message("High availability is disarmed."))
        along, blocking = changes.blocking(sid, member(request.node))
        if not blocking:
            await changes.command(f"{request.how} {sid} {request.node}", request.user)
        return {
            "sid": sid, "requested-node": request.node, "comigrated-resources": along,
            "blocking-resources": [{"sid": each.sid, "cause": each.cause} for each in blocking],
        }  # fmt: skip

    async def command(request: ask.Command) -> None:
        name, subject, user = request.command, request.subject, request.user
        if name == "stop":
            line = f"stop {changes.resource(subject)} {request.timeout_s}"
            return await changes.change_resource(subject, {"state": "stopped"}, user, command=line)
        if name == "retry":
            subject = changes.resource(subject)
        elif name == "node-is-off":
            if (fence := files.status.fences.get(subject)) is None:
                raise Conflict(f"No guest waits for {subject[:64]} to be off.")
            node.cluster_log.write(f"{subject} is confirmed to be off.", user=user, tag="ha")
            subject = f"{subject} {fence.serial}"
        elif name == "disarm-ha" and subject not in ("freeze", "ignore"):
            raise wrong_field("resource-mode", Message("Must be freeze or ignore."))
        elif name.endswith("-maintenance"):
            member(subject)
        return await changes.command("arm-ha" if name == "arm-ha" else f"{name} {subject}", user)

    async def standing(request: ask.Standing) -> Any:
        return await report.standing(foreseen=request.foreseen)

    async def lines(_request: ask.StatusLines) -> Any:
        return report.status_lines()

    async def foresee(request: ask.Foresee) -> Any:
        return report.foresee(set(map(member, request.nodes)))

    async def decided(_request: ask.Decisions) -> Any:
        return codec.to_builtins(decisions.listed(files.tree))

    async def replay(request: ask.Replay) -> Any:
        kept, again = decisions.replayed(files.tree, request.serial)
        return codec.to_builtins(kept) | {"again": codec.to_builtins(again)}

    async def listed(request: ask.FenceDevices) -> Any:
        def options(device: Section) -> str:
            told = (each for each in device.properties.items() if each[0] != "agent" and request.user == ROOT)
            return "\n".join(f"{name}={value}" for name, value in told if not fence_devices.is_secret(name))

        return [
            {"node": name, "agent": it.properties["agent"], "options": options(it)} for name, it in devices().items()
        ]

    async def change_device(request: ask.ChangeFenceDevice) -> None:
        lines = (line.partition("=") for line in request.options.reveal().splitlines() if line.strip())
        options = {name.strip().lstrip("-").lower(): value.strip() for name, _, value in lines}
        options |= {"password": request.password.reveal()} if request.password else {}
        name = member(request.node) if request.agent else request.node
        await changes.change_fence_device(name, request.agent, options, request.user)

    async def try_device(request: ask.TryFenceDevice) -> str:
        if request.node not in devices():
            raise NotFound(f"{request.node[:64]} has no fence device.")
        return "on" if await own.driver.fence_agents.is_on(devices()[request.node]) else "off"

    return {
        ask.Resources: resources, ask.ChangeResource: change_resource, ask.Rules: rules, ask.ChangeRule: change_rule,
        ask.MoveResource: move, ask.Command: command, ask.Standing: standing, ask.Foresee: foresee,
        ask.Decisions: decided, ask.Replay: replay, ask.FenceDevices: listed, ask.ChangeFenceDevice: change_device,
        ask.TryFenceDevice: try_device, ask.StatusLines: lines,
    }  # fmt: skip


def _values(
    request: ask.ChangeResource | ask.ChangeRule, keys: tuple[str, ...], obsolete: tuple[str, ...] = ()
) -> dict[str, str | None]:
    if unknown := sorted({*request.values, *(key for key in request.delete if key not in obsolete)} - set(keys)):
        raise wrong_field(unknown[0][:64] if unknown[0] in request.values else "delete", "There is no such setting.")
    return {**request.values, **dict.fromkeys(request.delete)}
