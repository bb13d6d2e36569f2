"""Creates bridges, and reverts one that is not confirmed in time, because it may have cut the node off.

Confirmed bridges are recorded in the state directory, not in the host's network files, and are recreated at startup.
The host's network service may reconfigure a port at any time. An address on a bridge port is unreachable, so `watch`
moves it to the bridge, or detaches the port.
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
from cluster.message import Message
from cluster.netconfig import iproute, netlink
from cluster.node.guest_networks.nat import is_nat
from cluster.node.guest_networks.vlan_plan import guest_ports, is_ours, kind_of
from cluster.node.host_network.plan import (
    Bridge,
    Command,
    attaching,
    creating,
    deleting,
    plan,
    refused,
    releasing,
    with_addresses_of,
)
from cluster.node.lifecycle import NodeService
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

SETTLE_S = 1.0  # for ifup to finish with an interface
CHECK_EVERY_S, RETRY_S = 60.0, 10.0

log = logging.getLogger(__name__)


class Record(msgspec.Struct):
    kept: dict[str, Bridge] = {}
    on_trial: Bridge | None = None


class Bridges(NodeService):
    """`has_host` is false if the node shares the host's network, as in the demo."""

    def __init__(self, path: Path, tasks: TaskRunner, now_s: Callable[[], float], *, has_host: bool) -> None:
        self._path, self._tasks, self._now_s, self._has_host = path, tasks, now_s, has_host
        self._record, self._until_s = Record(), 0.0
        self._changing = asyncio.Lock()
        self._decision: asyncio.Queue[bool] = asyncio.Queue()  # on the pending bridge: whether to keep it
        self._problems: dict[str, str] = {}  # by bridge, the last one that was logged

    async def startup(self) -> None:
        """A bridge that cannot be created does not prevent the daemon from starting."""
        try:
            self._record = msgspec.json.decode(self._path.read_bytes(), type=Record)
        except FileNotFoundError:
            return
        except (OSError, msgspec.DecodeError) as error:
            log.error("%s cannot be read, so its bridges are not created: %s", self._path, error)
        await self._revert()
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
        links, trial, rows = await iproute.links() if self._has_host else {}, self._record.on_trial, []
        for name, link in sorted(links.items()):
            if kind_of(link) == "bridge" and not is_ours(link):
                own, nat = flag(name in self._record.kept), flag(is_nat(name))
                row = BridgeRow(bridge=name, ports=guest_ports(links, name), own=own, nat=nat)
                rows.append(row | {"until": int(self._until_s)} if trial is not None and trial.name == name else row)
        return rows

    async def begin(self, name: str, port: str, confirm_s: int, user: str) -> str:
        """Creates the bridge, and returns the ID of the task that waits for the confirmation."""
        if not self._has_host:
            raise Conflict(Message("This node shares its host with other nodes, so it cannot change the network."))

        async def wait(task: TaskContext) -> None:
            try:
                task.log(f"Created {name} on {port}. Confirm it within {confirm_s} s, or it is reverted.")
                if not await within(decision.get(), confirm_s):
                    raise TaskFailed(Message("Bridge {name} was reverted.", name=name))
            except TimeoutError:
                raise TaskFailed(
                    Message("Bridge {name} was not confirmed in time and was reverted.", name=name)
                ) from None
            finally:
                async with self._changing:
                    if self._decision is decision:  # a later bridge has its own task
                        await self._revert()

        async with self._changing:
            if self._record.on_trial is not None:
                raise Conflict(Message("Bridge {name} is pending confirmation.", name=self._record.on_trial.name))
            await self._create(await self._planned(name, port))
            self._until_s = self._now_s() + confirm_s
            decision = self._decision = asyncio.Queue[bool]()
            try:
                return self._tasks.start("bridge", name, user, wait)
            except QuireError:
                await self._revert()
                raise

    async def confirm(self, name: str) -> None:
        async with self._changing:
            if self._record.on_trial is None or self._record.on_trial.name != name:
                raise NotFound(Message("Bridge {name} is not pending confirmation. It may have timed out.", name=name))
            self._keep()
            self._decision.put_nowait(True)

    async def revert(self) -> None:
        async with self._changing:
            if self._record.on_trial is not None:
                await self._revert()
                self._decision.put_nowait(False)

    async def remove(self, name: str) -> None:
        async with self._changing:
            bridge = self._record.kept.get(name)
            if bridge is None:
                raise NotFound(Message("Bridge {name} is not managed by Quire. Remove it on the host.", name=name))
            links = await iproute.links()
            if ports := ", ".join(each for each in guest_ports(links, name) if each != bridge.port):
                raise Conflict(
                    Message("Bridge {name} is in use by {ports}. Stop those guests first.", name=name, ports=ports)
                )
            if name in links:
                await _delete(with_addresses_of(bridge, links[name], await iproute.routes(name)))
            del self._record.kept[name]
            self._save(self._record.on_trial)

    async def _repair_all(self) -> bool:
        """Return false if a command failed."""
        succeeded = True
        async with self._changing:
            for name, bridge in list(self._record.kept.items()):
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
            if self._record.on_trial is None:
                await self._create(await self._planned(bridge.name, bridge.port))
                self._keep()
        elif links[bridge.name]["address"] == bridge.mac:  # otherwise the host now defines this bridge itself
            await _reattach(bridge, links)

    async def _planned(self, name: str, port: str) -> Bridge:
        links = await iproute.links()
        if name in links:
            raise refused("bridge", Message("already exists"))
        return await _plan_for_port(name, port, links)

    async def _create(self, bridge: Bridge) -> None:
        self._save(bridge)
        try:
            for command in creating(bridge):
                await iproute.ip(*command)
        except BaseException:
            await self._revert()
            raise

    def _keep(self) -> None:
        assert self._record.on_trial is not None
        self._record.kept[self._record.on_trial.name] = self._record.on_trial
        self._save(None)

    async def _revert(self) -> None:
        if self._record.on_trial is not None:
            await _delete(self._record.on_trial)
            self._save(None)

    def _save(self, on_trial: Bridge | None) -> None:
        record = Record(self._record.kept, on_trial)
        replace_durably(self._path, codec.to_json(record))
        self._record = record


async def _plan_for_port(name: str, port: str, links: dict[str, dict[str, Any]]) -> Bridge:
    """Raises InvalidInput. The port may be in this bridge already."""
    if port not in links:
        raise refused("port", Message("does not exist on this node"))
    if service := iproute.keeper(links[port]["ifindex"]):
        raise refused("port", Message("is managed by {service}: create the bridge there", service=service))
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
    await _try_each(
        bridge, releasing(with_addresses_of(bridge, links.get(bridge.name, {}), await iproute.routes(bridge.name)))
    )


async def _delete(bridge: Bridge) -> None:
    """After a reboot there is nothing to undo."""
    if bridge.name in await iproute.links():
        await _try_each(bridge, deleting(bridge))


async def _try_each(bridge: Bridge, commands: list[Command]) -> None:
    for command in commands:
        try:
            await iproute.ip(*command)
        except Unavailable as error:
            log.warning("Reverting bridge %s: %s", bridge.name, error.message)
