"""Converts the bridges of release 0.2.0 to the network manager's files, and maintains any that cannot be."""

from __future__ import annotations

import asyncio
import logging

from msgspec.structs import replace

from cluster.errors import InvalidInput, QuireError
from cluster.message import Message
from cluster.netconfig import kernel, managers, netlink, topology
from cluster.netconfig.direct.manager import Direct
from cluster.netconfig.manager import Files
from cluster.netconfig.trial import checks, files, steps
from cluster.netconfig.trial.journal import Edit, Journal, Record, Trial
from cluster.network.host.model import Change, Interface, Layout
from cluster.node.host_network import legacy
from cluster.node.host_network.legacy import Bridge

SETTLE_S = 1.0  # for ifup to finish with an interface
CHECK_EVERY_S, RETRY_S = 60.0, 10.0

log = logging.getLogger(__name__)


class Conversion:
    def __init__(self, journal: Journal) -> None:
        self._journal, self._path = journal, journal.state_dir / "bridges.json"
        self.bridges: dict[str, Bridge] = {}  # those that are not converted
        self._problems: dict[str, str] = {}

    async def start(self) -> None:
        """The kernel has such a bridge already, or gets it as under 0.2.0, so converting only writes files."""
        if (unconfirmed := legacy.load(self._path).on_trial) is not None:
            await legacy.detach(unconfirmed)
            files.write(files.planned(legacy.files_without(self._path, set()))[1])
        self.refresh()
        await self._repair()

    def refresh(self) -> None:
        self.bridges = legacy.load(self._path).kept

    async def watch(self) -> None:
        """The host's network service may reconfigure a port at any time."""
        if not self.bridges:
            return
        with netlink.subscription() as events:
            while self.bridges:
                await netlink.next_change(events, CHECK_EVERY_S, SETTLE_S)
                if not await self._repair():
                    await asyncio.sleep(RETRY_S)  # the failed attempt may itself have changed the network

    def overlaid(self, layout: Layout, running: Layout) -> dict[str, Interface]:
        """The files do not know these bridges, so the kernel's view of them is shown."""
        names = {name for bridge in self.bridges.values() for name in (bridge.name, bridge.port)}
        return {name: running[name] if name in names and name in running else each for name, each in layout.items()}

    def files(self, change: Change) -> Files | None:
        """The files for a change that deletes an unconverted bridge; None if it touches none. Raises InvalidInput."""
        touched = {*change.names, *topology.affected(change), *topology.below(change.after, change.names)}
        bridges = [each for each in self.bridges.values() if touched & {each.name, each.port}]
        for bridge in bridges:
            if bridge.name in change.after or {*change.names} - {bridge.name, bridge.port}:
                raise InvalidInput(
                    Message(
                        "Bridge {name} was created by Quire 0.2.0 and cannot be converted, so it can only be deleted. "
                        "{reason}",
                        name=bridge.name,
                        reason=self._problems.get(bridge.name, ""),
                    )
                )
        return legacy.files_without(self._path, {each.name for each in bridges}) if bridges else None

    async def _repair(self) -> bool:
        """Return false if a command failed."""
        succeeded = True
        for name, bridge in list(self.bridges.items()):
            try:
                async with self._journal.locked() as record:
                    if record.trial is None and name in legacy.load(self._path).kept:
                        await self._convert(bridge, record)
            except (QuireError, OSError) as error:
                succeeded &= isinstance(error, InvalidInput)
                problem = error.message if isinstance(error, QuireError) else str(error)
                if self._problems.get(name) != problem:
                    log.warning("The bridge %s from release 0.2.0 is not converted: %s", name, problem)
                self._problems[name] = problem
        return succeeded

    async def _convert(self, bridge: Bridge, record: Record) -> None:
        manager, _ = await managers.detect(await kernel.state(), self._journal.folder)
        forgetting = legacy.files_without(self._path, {bridge.name})
        if bridge.name in await manager.read(await kernel.read()):  # the host's files define it by now
            files.write(files.planned(forgetting)[1])
            self.refresh()
            return
        await legacy.attach(bridge)
        if bridge.name in record.rejected:
            raise InvalidInput(Message("The host's network did not work after booting with the converted files."))
        state = await kernel.state()
        running = kernel.layout(state)
        configured = await manager.read(running)
        found, port = running[bridge.name], running[bridge.port]
        if isinstance(manager, Direct):
            configured[port.name] = replace(port, ipv4=found.ipv4, ipv6=found.ipv6)
        change = legacy.bridging(bridge, kernel.merge(running, configured))
        wanted = change.after[bridge.name]
        if (
            port.name not in configured
            or wanted.ipv4.method == "dhcp"
            or found.ports != wanted.ports
            or {*found.ipv4.addresses, *found.ipv6.addresses} != {*wanted.ipv4.addresses, *wanted.ipv6.addresses}
        ):
            raise InvalidInput(
                Message(
                    "Its ports or addresses differ from the configuration of {port} in {manager}.",
                    port=port.name,
                    manager=manager.name,
                )
            )
        change.after[bridge.name] = replace(wanted, vlan_aware=found.vlan_aware, vlan_ids=found.vlan_ids)
        old, new = files.planned({**await manager.files(change), **forgetting})
        responders = tuple(await checks.responding(state, ()))
        edit = Edit(manager.name, change, old, new, responders, responders)
        record.trial = Trial("conversion", "", edit)
        record.trial.scratch.mkdir(parents=True, exist_ok=True)  # empty: there is no activation to undo
        try:
            steps.commit(self._journal, record)
        finally:
            await steps.finish(self._journal, self._journal.load())
            self.refresh()
        log.info("Converted the bridge %s: it is now configured in %s.", bridge.name, ", ".join(new))
