"""Finds the cluster's HA guests whose networks, devices or snippets this node lacks, so that HA avoids it."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import lru_cache

from cluster.devices import mappings
from cluster.errors import QuireError
from cluster.guests import changes
from cluster.guests.config import GuestConfig, parse
from cluster.guests.host_resources import host_resources
from cluster.guests.keys import Kind
from cluster.guests.requirements import snippets
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message, clipped
from cluster.node.devices.resolver import Resolver
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles, path_of
from cluster.node.guests.volumes.disks import Volumes

EVERY_S, READY_POLL_S = 5.0, 0.2
BATCH, REASON_LENGTH_MAX = 50, 200

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class RequirementWatch:
    files: GuestFiles
    vlans: VlanBridges
    devices: Resolver
    containers: ContainerHost
    volumes: Volumes
    has_ha: Callable[[int], bool]
    publish: Callable[[Mapping[int, str]], None]

    async def watch(self, is_ready: Callable[[], bool]) -> None:
        while True:
            if not is_ready():
                await asyncio.sleep(READY_POLL_S)
                continue
            try:
                self.publish(await self.unmet())
            except (QuireError, OSError) as error:
                log.debug("Cannot check the requirements of HA guests: %s", error)
                self.publish({})  # an outdated result must not block a failover
            await asyncio.sleep(EVERY_S)

    async def unmet(self) -> dict[int, str]:
        """For each HA guest that could not start here, the reason."""
        files = self.files
        guests = [(each, *at) for each, at in files.ids().items() if self.has_ha(each)]
        links = await self.vlans.links() if guests else {}
        no_lxc = (await self.containers.abilities()).problem if guests else ""
        by_mapping, found = dict[tuple[str, str], str](), {}
        here = _Snippets(self.volumes)
        for count, (guest_id, node, kind) in enumerate(guests, 1):
            config, mapped = _at_next_start(files.read(path_of(node, kind, guest_id)) or b"", kind)
            by_mapping |= {each: await self._mapping_problem(*each) for each in mapped if each not in by_mapping}
            if no_lxc and kind is Kind.CONTAINER:
                found[guest_id] = no_lxc
            elif reason := (
                self.vlans.problem(config, links)
                or next(filter(None, map(by_mapping.get, mapped)), "")
                or await here.problem(config)
            ):
                found[guest_id] = clipped(reason, REASON_LENGTH_MAX)
            if not count % BATCH:
                await asyncio.sleep(0)
        return found

    async def _mapping_problem(self, kind: str, name: str) -> str:
        """A VM starts without an unplugged USB device, and needs only one of a mapping's entries."""
        mapping, node = mappings.parse(self.files.read(mappings.PATHS[kind])).get(name), self.files.node
        if mapping is None or not mapping.on(node):
            return Message("Mapping {name} has no entry for {node}.", name=name, node=node)
        if kind == "usb":
            return ""
        problems = [await self.devices.absence(kind, entry) for entry in mapping.on(node)]
        return problems[0] if all(problems) else ""


class _Snippets:
    """Lists each storage once, because every VM may have snippets of its own."""

    def __init__(self, volumes: Volumes) -> None:
        self._volumes = volumes
        self._listed: dict[str, set[str] | None] = {}  # None if the storage is unavailable

    async def problem(self, config: GuestConfig) -> str:
        for volume in snippets(config.main):
            if not await self._exists(volume):
                return Message("The snippet {volume} is missing.", volume=volume)
        return ""

    async def _exists(self, volume: str) -> bool:
        storage, _, name = volume.partition(":")
        try:
            if storage not in self._listed:
                self._listed[storage] = None
                rows = await self._volumes.look(storage, "list", content="snippets")
                self._listed[storage] = {each["name"] for each in rows}
            if (names := self._listed[storage]) is None:
                return False
            # A listing omits some files that a start can open.
            return name in names or bool(await self._volumes.look(storage, "look", name=name))
        except QuireError:
            return False


@lru_cache(maxsize=8192)
def _at_next_start(data: bytes, kind: Kind) -> tuple[GuestConfig, Collection[tuple[str, str]]]:
    """The config, and the kind and name of each of its mappings."""
    config = changes.next_start(parse(data, kind))
    return config, [(each.kind, each.mapping) for each in host_resources(config.main) if each.mapping]
