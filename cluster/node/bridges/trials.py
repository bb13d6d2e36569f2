"""The bridges that this node has made. One that nobody confirms in time goes again, for it may have cut the node off.

The host's own network files are not touched: confirmed bridges are noted in the state folder, and made anew when the
daemon starts and finds them missing. One that is found on trial then is taken back.

The host's network service still configures the port, at any time. A port with an address of its own cannot be reached
while it is in a bridge, so `watch` moves such addresses, or takes the port out of the bridge.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from cluster import codec
from cluster.control.access_requests import flag
from cluster.control.network_requests import BridgeRow
from cluster.deadline import within
from cluster.errors import Conflict, InvalidInput, NotFound, QuireError, TaskFailed, Unavailable
from cluster.membership.workflow.journal import replace_durably
from cluster.node.bridges import iproute, netlink
from cluster.node.bridges.nat import is_nat
from cluster.node.bridges.plan import Bridge, Command, attaching, holding, making, plan, refused, releasing, unmaking
from cluster.node.bridges.vlan_plan import guest_ports, is_ours, kind_of
from cluster.node.lifecycle import NodeService
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

SETTLE_S = 1.0  # for ifup to finish with an interface
CHECK_EVERY_S, RETRY_S = 60.0, 10.0

log = logging.getLogger(__name__)


class Noted(msgspec.Struct):
    kept: dict[str, Bridge] = {}
    on_trial: Bridge | None = None


class Bridges(NodeService):
    """`has_host`: the network is this node's alone, unlike that of a demo on a workstation."""

    def __init__(self, path: Path, tasks: TaskRunner, now_s: Callable[[], float], *, has_host: bool) -> None:
        self._path, self._tasks, self._now_s, self._has_host = path, tasks, now_s, has_host
        self._noted, self._until_s = Noted(), 0.0
        self._confirmed, self._changing = asyncio.Event(), asyncio.Lock()
        self._problems: dict[str, str] = {}  # by bridge, the last one that was logged

    async def startup(self) -> None:
        """At the daemon's start, which a bridge that cannot be made does not hinder."""
        try:
            self._noted = msgspec.json.decode(self._path.read_bytes(), type=Noted)
        except FileNotFoundError:
            return
        except (OSError, msgspec.DecodeError) as error:
            log.error("%s cannot be read, and its bridges are not made: %s", self._path, error)
        await self._take_back()
        await self._repair_all()

    async def watch(self) -> None:
        """Repair the confirmed bridges whenever the host's network changes."""
        if not self._has_host:
            return
        with netlink.subscription() as events:
            while True:
                if not await self._repair_all():
                    await asyncio.sleep(RETRY_S)  # the failed attempt has itself changed the network
                await netlink.next_change(events, CHECK_EVERY_S, SETTLE_S)

    async def rows(self) -> list[BridgeRow]:
        links, trial, rows = await iproute.links() if self._has_host else {}, self._noted.on_trial, []
        for name, link in sorted(links.items()):
            if kind_of(link) == "bridge" and not is_ours(link):
                own, nat = flag(name in self._noted.kept), flag(is_nat(name))
                row = BridgeRow(bridge=name, ports=guest_ports(links, name), own=own, nat=nat)
                rows.append(row | {"until": int(self._until_s)} if trial is not None and trial.name == name else row)
        return rows

    async def begin(self, name: str, port: str, confirm_s: int, user: str) -> str:
        """→ the task that waits for the confirmation; the bridge is there by then."""
        if not self._has_host:
            raise Conflict("This node shares its host with others and does not change its network.")

        async def wait(task: TaskContext) -> None:
            try:
                task.log(f"{name} is there, over {port}. Confirm it within {confirm_s} s, or it goes again.")
                await within(confirmed.wait(), confirm_s)
            except TimeoutError:
                raise TaskFailed(f"Nobody confirmed {name} in time: {port} is as it was before.") from None
            finally:
                async with self._changing:
                    if not confirmed.is_set():
                        await self._take_back()

        async with self._changing:
            if self._noted.on_trial is not None:
                raise Conflict(f"The bridge {self._noted.on_trial.name} waits for its confirmation.")
            await self._make(await self._planned(name, port))
            self._until_s = self._now_s() + confirm_s
            confirmed = self._confirmed = asyncio.Event()
            try:
                return self._tasks.start("bridge", name, user, wait)
            except QuireError:
                await self._take_back()
                raise

    async def confirm(self, name: str) -> None:
        async with self._changing:
            if self._noted.on_trial is None or self._noted.on_trial.name != name:
                raise NotFound(f"No bridge {name} waits for a confirmation. Its time may be over.")
            self._keep()
            self._confirmed.set()

    async def remove(self, name: str) -> None:
        async with self._changing:
            bridge = self._noted.kept.get(name)
            if bridge is None:
                raise NotFound(f"Quire keeps no bridge {name}: remove it on the host.")
            links = await iproute.links()
            if others := [each for each in guest_ports(links, name) if each != bridge.port]:
                raise Conflict(f"The bridge {name} is in use by {', '.join(others)}. Stop those machines first.")
            if name in links:
                await _unmake(holding(bridge, links[name], await iproute.routes(name)))
            del self._noted.kept[name]
            self._note(self._noted.on_trial)

    async def _repair_all(self) -> bool:
        """Return false if a command failed."""
        succeeded = True
        async with self._changing:
            for name, bridge in list(self._noted.kept.items()):
                try:
                    await self._repair(bridge)
                    self._problems.pop(name, None)
                except (QuireError, OSError) as error:
                    succeeded &= isinstance(error, InvalidInput)
                    if self._problems.get(name) != str(error):
                        log.error("The bridge %s cannot use its port %s: %s", name, bridge.port, error)
                    self._problems[name] = str(error)
        return succeeded

    async def _repair(self, bridge: Bridge) -> None:
        links = await iproute.links()
        if bridge.name not in links:
            if self._noted.on_trial is None:
                await self._make(await self._planned(bridge.name, bridge.port))
                self._keep()
        elif links[bridge.name]["address"] == bridge.mac:  # otherwise the host now defines this bridge itself
            await _reattach(bridge, links)

    async def _planned(self, name: str, port: str) -> Bridge:
        links = await iproute.links()
        if name in links:
            raise refused("bridge", "is there already")
        return await _plan_for_port(name, port, links)

    async def _make(self, bridge: Bridge) -> None:
        self._note(bridge)
        try:
            for command in making(bridge):
                await iproute.ip(*command)
        except BaseException:
            await self._take_back()
            raise

    def _keep(self) -> None:
        assert self._noted.on_trial is not None
        self._noted.kept[self._noted.on_trial.name] = self._noted.on_trial
        self._note(None)

    async def _take_back(self) -> None:
        if self._noted.on_trial is not None:
            await _unmake(self._noted.on_trial)
            self._note(None)

    def _note(self, on_trial: Bridge | None) -> None:
        noted = Noted(self._noted.kept, on_trial)
        replace_durably(self._path, codec.to_json(noted))
        self._noted = noted


async def _plan_for_port(name: str, port: str, links: dict[str, dict[str, Any]]) -> Bridge:
    """Raises InvalidInput. The port may be in this bridge already."""
    if port not in links:
        raise refused("port", "is no interface of this node")
    if keeper := iproute.keeper(links[port]["ifindex"]):
        raise refused("port", f"is kept by {keeper}: make the bridge there")
    link = {key: value for key, value in links[port].items() if (key, value) != ("master", name)}
    return plan(name, link, await iproute.routes(port))


async def _reattach(bridge: Bridge, links: dict[str, dict[str, Any]]) -> None:
    """Move whatever the port has received to the bridge. Where that fails, the host keeps the port for itself."""
    port = links.get(bridge.port, {})
    if port and "UP" not in port["flags"]:  # the administrator has taken it down
        return
    try:
        found = await _plan_for_port(bridge.name, bridge.port, links)
    except InvalidInput:
        if port.get("master") == bridge.name:
            await _release(bridge, links)
        raise
    if port.get("master") == bridge.name and not (found.addresses or found.routes):
        return
    log.warning("%s was reconfigured: attaching it to the bridge %s, with its addresses.", bridge.port, bridge.name)
    try:
        for command in attaching(found):
            await iproute.ip(*command)
    except Unavailable:
        await _release(bridge, await iproute.links())
        await _try_each(bridge, [(*route, "dev", bridge.port) for route in found.routes])
        raise


async def _release(bridge: Bridge, links: dict[str, dict[str, Any]]) -> None:
    log.error(
        "Detaching %s from the bridge %s to keep the node reachable. Guests there are cut off.",
        bridge.port,
        bridge.name,
    )
    await _try_each(bridge, releasing(holding(bridge, links.get(bridge.name, {}), await iproute.routes(bridge.name))))


async def _unmake(bridge: Bridge) -> None:
    """After a restart of the host there is nothing to undo."""
    if bridge.name in await iproute.links():
        await _try_each(bridge, unmaking(bridge))


async def _try_each(bridge: Bridge, commands: list[Command]) -> None:
    for command in commands:
        try:
            await iproute.ip(*command)
        except Unavailable as error:
            log.warning("Taking the bridge %s back: %s", bridge.name, error.message)
