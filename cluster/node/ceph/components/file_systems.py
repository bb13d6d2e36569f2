"""Creates and deletes CephFS file systems."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.ceph import config, file_systems, safety
from cluster.ceph.maps import FileSystem, Maps
from cluster.ceph.pools import PoolSettings, check_name
from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, Unavailable
from cluster.message import Message
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.components.pools import Pools, find
from cluster.node.ceph.components.services import HOT_STANDBY
from cluster.node.ceph.components.storages import CephStorages, has_storage
from cluster.node.ceph.host.interface import Log
from cluster.storage.definition import Storage

ACTIVE_S, POLL_S = 180.0, 0.5
METADATA_PGS_MIN = 16  # `fs new` sets this pg_num_min
CONTENT = "backup,iso,vztmpl"


def pools_of(name: str) -> tuple[str, str]:
    return f"{name}_data", f"{name}_metadata"


@dataclass(frozen=True)
class FileSystems:
    client: CephClient
    pools: Pools
    storages: CephStorages

    async def check_new(self, name: str, *, add_storage: bool) -> None:
        """Raises InvalidInput, Conflict."""
        check_name(name)
        maps = await self.client.maps()
        if any(each.name == name for each in maps.file_systems):
            raise Conflict(Message("The file system {name} already exists.", name=name))
        await self.pools.check_absent(*pools_of(name))
        if add_storage:
            self.storages.check_new(name)
        if not any(each.is_up and each.state.endswith("standby") for each in maps.metadata_servers):
            raise Conflict(Message("A new file system needs a standby metadata server. Create one first."))

    async def create(
        self, name: str, user: str, log: Log, warn: Log | None = None, *, pg_num: int = 32, add_storage: bool = True
    ) -> None:
        """Repeatable, so call `check_new` before the first attempt. Returns when a metadata server is active for it."""
        data, metadata = pools_of(name)
        if all(each.name != name for each in (await self.client.maps()).file_systems):
            # `fs new` sets their application, with the tag that the storage's key refers to.
            await self.pools.ensure(data, PoolSettings(pg_num=pg_num), log)
            await self.pools.ensure(metadata, PoolSettings(pg_num=max(pg_num // 4, METADATA_PGS_MIN)), log)
            await self.client.command("fs new", fs_name=name, metadata=metadata, data=data)
            log(f"created file system {name}")
        if any(HOT_STANDBY in each for each in config.sections(self.storages.tree).values()):
            await self.client.command("fs set", fs_name=name, var="allow_standby_replay", val="true")
        await self.pools.report_risks(warn or log, data)
        await self._wait_until_active(name)
        if add_storage:
            await self.storages.add("cephfs", name, {"fs-name": name, "content": CONTENT}, user)
            log(f"added storage {name}")

    async def check_destroy(self, name: str, user: str, *, remove_storages: bool = False) -> None:
        """It must be empty, because a guest can reach its files by paths that no configuration shows."""
        maps = await self.client.maps()
        file_system, storages = _find(maps, name), await self._storages(name)
        self.storages.check_no_guests(name, storages, user)
        await self.storages.check_removed("cephfs", name, user)
        clients = await self._clients(name, maps)  # first, because a client writes its cached data when it unmounts
        for pool in file_system.data_pools:
            await self.pools.check_empty(find(maps, pool), maps, user)
        await self.pools.check_no_images(find(maps, file_system.metadata_pool), maps, user)
        if storages and not remove_storages:
            raise has_storage(name, storages)
        for each in storages:
            if not each.disabled:  # a mount hangs once its file system is gone
                raise Conflict(
                    Message("Disable the storage {name} first, so that the nodes unmount it.", name=each.name)
                )
        if clients:
            raise Conflict(
                Message("{name} is still mounted on {hosts}. Unmount it first.", name=name, hosts=safety.names(clients))
            )

    async def destroy(
        self,
        name: str,
        user: str,
        log: Log,
        *,
        remove_storages: bool = False,
        remove_pools: bool = False,
    ) -> None:
        await self.check_destroy(name, "", remove_storages=remove_storages)  # others read the task's log
        file_system = _find(await self.client.maps(), name)
        await self.storages.remove(await self._storages(name), user, log)
        await self.client.command("fs fail", fs_name=name)
        await self.client.command("fs rm", fs_name=name, yes_i_really_mean_it=True)
        log(f"deleted file system {name}")
        for pool in (file_system.metadata_pool, *file_system.data_pools) if remove_pools else ():
            if self.storages.on_pool(pool):
                log(f"kept pool {pool}, which an RBD storage also uses")
            else:
                await self.pools.delete(pool, log)

    async def _clients(self, name: str, maps: Maps) -> list[str]:
        """Empty if all its metadata servers are stopped, as they are in Proxmox VE's procedure for the deletion."""
        servers = file_systems.rank_holders(await self.client.command("fs dump"), name)
        # A file system whose pools cannot be placed stays in `creating`, and has never had a client.
        if set(servers.values()) - {"up:active", "up:creating"}:
            raise Conflict(Message("The metadata servers of {name} are not ready. Try again shortly.", name=name))
        active = (server for server, state in servers.items() if state == "up:active")
        sessions = [each for server in active for each in await self.client.sessions(server)]
        return sorted(file_systems.client_hosts(sessions, [each.name for each in maps.managers]))

    async def _storages(self, name: str) -> list[Storage]:
        dump = await self.client.command("fs dump")
        names = {each.get("id"): each["mdsmap"]["fs_name"] for each in dump["filesystems"]}
        return self.storages.on_file_system(name, names.get(dump.get("default_fscid"), ""))

    async def _wait_until_active(self, name: str) -> None:
        try:
            async with time_limit(ACTIVE_S):
                while not _find(await self.client.maps(), name).is_active:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            text = Message(
                "The file system {name} did not become active. Check its metadata servers and OSDs.", name=name
            )
            raise Unavailable(text) from None


def _find(maps: Maps, name: str) -> FileSystem:
    if (found := next((each for each in maps.file_systems if each.name == name), None)) is None:
        raise NotFound(Message("The file system {name} does not exist.", name=name))
    return found
