"""Creates and destroys monitors. A monitor's data is deleted only after a quorum has confirmed its removal."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Literal

from msgspec.structs import replace

from cluster.ceph import config, networks, placement, safety
from cluster.ceph.config import Deployment
from cluster.ceph.maps import Daemon, Maps
from cluster.ceph.placement import Entry
from cluster.errors import Conflict, QuireError, Unavailable
from cluster.formats.ceph_monitors import host_of
from cluster.message import Message
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context, check_name, try_rollback
from cluster.node.ceph.components.services import Services
from cluster.node.ceph.host.interface import Log

Manager = Literal["await", "start", "skip"]  # what the creation of a monitor does about its node's manager


class Monitors:
    def __init__(self, context: Context, configuration: Configuration, services: Services) -> None:
        self._ceph, self._configuration, self._services = context, configuration, services

    async def found(self, members: Mapping[str, str]) -> None:
        """Declares the first monitors by name and IP address. Their nodes then call `create` at the same time.

        Does nothing if Ceph has monitors already; `create` then adds them one by one."""

        def founded(conf: str, deployed: Deployment) -> tuple[str, Deployment]:
            if deployed.founders or deployed.is_established:
                return conf, deployed
            for name, address in members.items():
                conf = config.with_monitor(conf, name, address)
            return conf, replace(deployed, founders=dict(members))

        await self._ceph.records.edit(founded)

    async def check_create(self, name: str, *, address: str = "", owner: str = "") -> None:
        ceph = self._ceph
        entry = ceph.records.find(ceph.node, f"mon.{name}")
        if entry and entry.state == "ready" and name in _members(await ceph.client.maps()):
            raise _exists(name)
        address = await self._address(name, address)
        ceph.lock.check_step(owner)
        # While another monitor joins, Ceph may be in an election. The task checks again when its turn comes.
        if self._deployed().is_established and not entry and ceph.lock.holder() is None:
            self._check_unused(name, address, await ceph.client.maps())

    async def create(
        self, name: str, log: Log, *, address: str = "", owner: str = "", manager: Manager = "await"
    ) -> None:
        """Repeatable. Returns when the monitor is in the quorum, and by default when this node has a manager."""
        ceph = self._ceph
        async with contextlib.AsyncExitStack() as stack:
            if name not in self._deployed().founders:  # founders need each other for their first quorum
                await stack.enter_async_context(ceph.lock.held(owner, Message("Create {daemon}", daemon=f"mon.{name}")))
            await stack.enter_async_context(ceph.changing("mon"))
            await self._build(await self._intend(name, address, log), log, manager=manager)

    async def check_destroy(self, name: str, *, owner: str = "", node: str = "") -> None:
        """`node` names another node, which is dead."""
        await self._ceph.check_destroy(Daemon("mon", name), node or self._ceph.node, owner)

    async def destroy(self, name: str, log: Log, *, owner: str = "", node: str = "") -> None:
        """Does nothing if the node has no such monitor. The manager stays."""
        ceph, daemon, node = self._ceph, Daemon("mon", name), node or self._ceph.node
        async with ceph.lock.held(owner, Message("Delete {daemon}", daemon=daemon)) as owner, ceph.changing("mon"):
            if daemon not in ceph.daemons_on(node, await ceph.client.maps()):
                return
            members = _members(await ceph.check_destroy(daemon, node, owner))
            entry = ceph.records.find(node, str(daemon)) or Entry("mon", name)
            entry = replace(entry, state="destroying", address=members.pop(name, entry.address))
            await ceph.approval.approve_destroy(daemon, owner)
            await ceph.records.put(node, entry)
            await self._unregister(name, log)
            await self._forget(node, entry, log)
            _note_redundancy(len(members), log)

    async def recover(self, entry: Entry, log: Log) -> None:
        ceph = self._ceph
        if entry.state == "creating":
            await self._build(entry, log)
        elif entry.state == "removed" and not await self._is_member_again(entry):
            await ceph.discard(ceph.node, entry, log)
        elif entry.id in _members(await ceph.client.maps()):  # the approval is outdated by now
            await ceph.records.put(ceph.node, replace(entry, state="ready"))
        else:
            await self._forget(ceph.node, entry, log)

    async def _is_member_again(self, entry: Entry) -> bool:
        """The entry may be an old one that was restored from the store's history."""
        ceph, deployed = self._ceph, config.deployment(self._ceph.store.tree)
        if deployed is None or not deployed.is_established or deployed.fsid != await ceph.host.fsid():
            return False
        return (
            entry.daemon in await ceph.host.daemons()
            and entry.id in _members(await ceph.client.maps())
            and entry.daemon not in placement.all_daemons(ceph.store.tree)
        )

    def _deployed(self) -> Deployment:
        """Without the founders that were removed by hand after Ceph had lost its quorum."""
        deployed, sections = config.check_deployed(self._ceph.store.tree), config.sections(self._ceph.store.tree)
        left = {
            name: address
            for name, address in deployed.founders.items()
            if sections.get(f"mon.{name}", {}).get("public_addr") == address
        }
        return replace(deployed, founders=left) if deployed.is_established else deployed

    async def _address(self, name: str, wanted: str) -> str:
        ceph = self._ceph
        check_name(name, "monid")
        await self._configuration.check_host()
        if placement.all_daemons(ceph.store.tree).get(Daemon("mon", name), ceph.node) != ceph.node:
            raise _exists(name)
        declared, network = self._deployed().founders.get(name, ""), config.setting(ceph.store.tree, "public_network")
        address = networks.monitor_address(ceph.node, network, await ceph.host.addresses(), wanted or declared)
        if declared not in ("", address):
            raise _exists(name)
        return address

    def _check_unused(self, name: str, address: str, maps: Maps) -> None:
        if name in self._deployed().founders:
            return
        if name in _members(maps):
            raise _exists(name)
        if address in _members(maps).values():
            raise Conflict(Message("monitor address '{address}' already in use", address=address))

    async def _intend(self, name: str, address: str, log: Log) -> Entry:
        ceph, daemon = self._ceph, Daemon("mon", name)
        if (entry := ceph.records.find(ceph.node, str(daemon))) and entry.state in ("destroying", "removed"):
            await self.recover(entry, log)
        elif entry and entry.state == "ready" and name not in _members(await ceph.wait.quorum()):
            await self._forget(ceph.node, entry, log)  # it was removed with Ceph's own tools
        if entry := ceph.records.find(ceph.node, str(daemon)):
            return entry
        address, deployed = await self._address(name, address), self._deployed()
        if name not in deployed.founders and (deployed.founders or deployed.is_established):
            self._check_unused(name, address, await ceph.wait.quorum())
        if daemon in await ceph.host.daemons():
            raise Conflict(
                Message("/var/lib/ceph/mon has data of an earlier {daemon}. Move it away first.", daemon=daemon)
            )
        entry = Entry("mon", name, "creating", address)
        await ceph.records.put(ceph.node, entry)
        return entry

    async def _build(self, entry: Entry, log: Log, *, manager: Manager = "await") -> None:
        ceph = self._ceph
        try:
            maps = await self._start(entry, log)
        except QuireError:
            if entry.state == "creating":
                await try_rollback(self._roll_back(entry, log), log)
            raise
        await ceph.records.edit(lambda conf, deployed: (conf, replace(deployed, is_established=True)))
        log(f"{entry.daemon} is in the quorum")
        _note_redundancy(len(maps.monitors), log)
        managers = (each for each in placement.daemons_of(ceph.store.tree, ceph.node) if each.kind == "mgr")
        try:
            if manager != "skip":
                await self._services.create(next(managers, Daemon("mgr", ceph.node)), log, wait=manager == "await")
        except QuireError:
            await ceph.records.put(ceph.node, replace(entry, state="ready"))
            raise
        # Recorded last, so that the manager is also created after an interruption.
        await ceph.records.put(ceph.node, replace(entry, state="ready"))

    async def _start(self, entry: Entry, log: Log) -> Maps:
        ceph, own = self._ceph, {entry.id: entry.address}
        log(f"Creating {entry.daemon} at {entry.address}")
        await self.found(own)
        await ceph.records.edit_conf(lambda conf: config.with_monitor(conf, entry.id, entry.address))
        await self._configuration.sync()
        if entry.daemon not in await ceph.host.daemons():
            deployed = self._deployed()
            # Later monitors need a quorum to join. Without one, empty monitors could form a second, empty cluster.
            is_first = entry.id in deployed.founders and not deployed.is_established
            members = deployed.founders if is_first else _members(await ceph.wait.quorum()) | own
            keyring = config.text(ceph.store.tree, config.MON_KEYRING)
            await ceph.host.create_monitor(entry.id, deployed.fsid, members, keyring)
        await ceph.host.start(entry.daemon)
        return await ceph.wait.up(entry.daemon, self._deployed)

    async def _roll_back(self, entry: Entry, log: Log) -> None:
        ceph, deployed = self._ceph, self._deployed()
        if deployed.is_established or entry.id not in deployed.founders:
            maps = await ceph.client.maps()
            if safety.is_up(maps, entry.daemon):
                return
            if entry.daemon in await ceph.host.daemons():
                await ceph.host.stop(entry.daemon)  # or it could join after its removal
            await self._unregister(entry.id, log)
        elif len(deployed.founders) > 1:
            log(f"{entry.daemon} is kept, because the other monitors need it for their first quorum")
            return
        await self._forget(ceph.node, entry, log)

    async def _unregister(self, name: str, log: Log) -> None:
        log(f"Removing mon.{name} from the monitor map")
        with contextlib.suppress(Unavailable):  # the reply can be lost in the election that follows
            await self._ceph.client.command("mon remove", name=name)
        otherwise = Message("Ceph has not confirmed the removal of mon.{name}, so its data was kept.", name=name)
        await self._ceph.wait.until(lambda maps: name not in _members(maps), otherwise)

    async def _forget(self, node: str, entry: Entry, log: Log) -> None:
        def forgotten(conf: str, deployed: Deployment) -> tuple[str, Deployment]:
            founders = {name: address for name, address in deployed.founders.items() if name != entry.id}
            return config.without_monitor(conf, entry.id, entry.address), replace(deployed, founders=founders)

        if node == self._ceph.node:  # first: a lone founder must not run once another node may found the cluster
            await self._ceph.host.remove(entry.daemon)
        await self._ceph.records.edit(forgotten)
        await self._ceph.discard(node, entry, log)


def _members(maps: Maps) -> dict[str, str]:
    return {each.name: host_of(each.address) for each in maps.monitors}


def _exists(name: str) -> Conflict:
    return Conflict(Message("monitor '{name}' already exists", name=name))


def _note_redundancy(monitors: int, log: Log) -> None:
    if monitors < 3:
        log("With fewer than three monitors, Ceph stops if one of them fails")
