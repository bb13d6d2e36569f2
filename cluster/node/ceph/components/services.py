"""Creates and destroys managers and metadata servers. Neither stores any data of its own."""

from __future__ import annotations

import contextlib

from msgspec.structs import replace

from cluster.ceph import config, keys, placement, safety
from cluster.ceph.maps import Daemon
from cluster.ceph.placement import Entry
from cluster.errors import Conflict, QuireError, wrong_field
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context, check_name, try_rollback
from cluster.node.ceph.host.interface import Log

HOT_STANDBY = "mds_standby_replay"


class Services:
    def __init__(self, context: Context, configuration: Configuration) -> None:
        self._ceph, self._configuration = context, configuration

    async def check_create(self, daemon: Daemon) -> None:
        """Accepts one that this node has already: scripts for Proxmox VE create a manager after each monitor."""
        ceph = self._ceph
        check_name(daemon.id, "id" if daemon.kind == "mgr" else "name")
        if daemon.kind == "mds" and daemon.id[0].isdigit():
            raise wrong_field("name", Message("must not start with a digit"))
        await self._configuration.check_host()
        found = safety.service(await ceph.client.maps(), daemon)
        node = placement.all_daemons(ceph.store.tree).get(daemon, found.host if found and found.is_up else ceph.node)
        if node != ceph.node:
            raise Conflict(Message("{daemon} already exists on {node}.", daemon=daemon, node=node))

    async def create(self, daemon: Daemon, log: Log, *, hotstandby: bool = False, wait: bool = True) -> None:
        """Repeatable. Returns when it is active or on standby, or without `wait` when it has been started."""
        ceph = self._ceph
        config.check_deployed(ceph.store.tree)
        async with ceph.changing(daemon.kind):
            maps = await ceph.wait.quorum()
            await ceph.wait.retrying(lambda: self.check_create(daemon))
            entry = ceph.records.find(ceph.node, str(daemon))
            if entry and entry.state in ("destroying", "removed"):
                await self._remove(ceph.node, entry, log)
            if not entry or entry.state != "ready":
                entry = Entry(daemon.kind, daemon.id, "creating")
                await ceph.records.put(ceph.node, entry)
            if daemon.kind == "mds":
                settings = {"host": ceph.node} | ({HOT_STANDBY: "true"} if hotstandby else {})
                await ceph.records.edit_conf(lambda conf: config.with_settings(conf, str(daemon), settings))
            await self._build(entry, log, wait=wait)
            for each in maps.file_systems if hotstandby else ():  # Ceph itself ignores the option in ceph.conf
                await ceph.wait.command("fs set", fs_name=each.name, var="allow_standby_replay", val="true")

    async def check_destroy(self, daemon: Daemon, *, owner: str = "", node: str = "") -> None:
        """`node` names another node, which is dead."""
        await self._ceph.check_destroy(daemon, node or self._ceph.node, owner)

    async def destroy(self, daemon: Daemon, log: Log, *, owner: str = "", node: str = "") -> None:
        """Does nothing if the node has no such daemon."""
        ceph, node = self._ceph, node or self._ceph.node
        async with (
            ceph.lock.held(owner, Message("Delete {daemon}", daemon=daemon)) as owner,
            ceph.changing(daemon.kind),
        ):
            if daemon in ceph.daemons_on(node, await ceph.client.maps()):
                await ceph.check_destroy(daemon, node, owner)
                await self._remove(node, Entry(daemon.kind, daemon.id), log)

    async def recover(self, entry: Entry, log: Log) -> None:
        if entry.state == "creating":
            await self._ceph.client.maps()  # an outage is no reason to roll back
            await self._build(entry, log)
        else:
            await self._remove(self._ceph.node, entry, log)

    async def _build(self, entry: Entry, log: Log, *, wait: bool = True) -> None:
        ceph, daemon = self._ceph, entry.daemon
        try:
            log(f"Creating {daemon}")
            await self._configuration.sync()
            caps = keys.SERVICE_CAPS[daemon.kind]
            found = await ceph.wait.command("auth get-or-create", entity=str(daemon), caps=caps)
            await ceph.host.create_service(daemon, keys.keyring(str(daemon), found[0]["key"], {}))
            await ceph.host.start(daemon)
            if wait:
                await ceph.wait.up(daemon, lambda: config.check_deployed(ceph.store.tree))
        except QuireError:
            if entry.state == "creating":
                await try_rollback(self._remove(ceph.node, entry, log), log)
            raise
        await ceph.records.put(ceph.node, replace(entry, state="ready"))
        log(f"{daemon} is up" if wait else f"{daemon} is starting")

    async def _remove(self, node: str, entry: Entry, log: Log) -> None:
        ceph, daemon = self._ceph, entry.daemon
        log(f"Deleting {daemon}")
        if entry.state != "removed":
            await ceph.records.put(node, replace(entry, state="destroying"))
            if node == ceph.node:
                await ceph.host.remove(daemon)
            await mark_down(ceph.client, daemon)
            await ceph.wait.command("auth del", entity=str(daemon))
            await ceph.records.edit_conf(lambda conf: ceph_conf.without_keys(conf, str(daemon), "host", HOT_STANDBY))
        await ceph.discard(node, entry, log)


async def mark_down(client: CephClient, daemon: Daemon) -> None:
    """For a daemon that has stopped. Otherwise the failover waits until the monitors miss its heartbeat."""
    with contextlib.suppress(CephRefusal):  # it has signed off itself
        if daemon.kind == "mgr":
            await client.command("mgr fail", who=daemon.id)
        elif daemon.kind == "mds":
            await client.command("mds fail", role_or_gid=daemon.id)
        elif daemon.kind == "osd":
            await client.command("osd down", ids=[daemon.id])
