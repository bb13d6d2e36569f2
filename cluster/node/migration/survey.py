"""Describes this node and its guests for migration plans."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import cache
from pathlib import Path

from cluster.devices.mappings import available_on
from cluster.errors import InvalidInput, NotFound, Unavailable
from cluster.guests import adoption
from cluster.guests.config_volumes import volumes_of
from cluster.guests.drives import base_of
from cluster.guests.keys import Kind
from cluster.guests.migration import LOCAL, Host, Image, Migrant, Space
from cluster.guests.processors import read_processor
from cluster.guests.volume_ids import format_of, is_image, is_of_host, without_base
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message, joined
from cluster.netconfig import iproute
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.guests.status.watch import GuestWatch
from cluster.node.guests.volumes.disks import Volumes, foreign_data
from cluster.node.host.memory import read_memory
from cluster.node.migration.addresses import Endpoint
from cluster.node.migration.messages import Survey
from cluster.node.storage.watch import StorageWatch


async def this_host(
    name: str,
    hypervisor: Hypervisor,
    containers: ContainerHost,
    storages: StorageWatch,
    endpoint: Endpoint,
    watcher: GuestWatch,
) -> Host:
    abilities, memory = await hypervisor.abilities(), read_memory()
    spaces = {
        each.name: Space(
            each.shared,
            frozenset(each.content),
            storages.room(each.name),
            _is_active(storages, each.name),
            pool=each.kind if each.can.is_pool else "",
            size_step=each.can.size_step,
        )
        for each in storages.all()
    }
    no_lxc = (await containers.abilities()).problem
    lacks = {
        Kind.MACHINE: abilities.problem
        and Message("{name} cannot run VMs. {problem}", name=name, problem=abilities.problem),
        Kind.CONTAINER: no_lxc and joined([f"{name}:", no_lxc]),
    }
    host = Host(
        name,
        "",
        abilities.kvm,
        tuple(int(part) for part in abilities.version.split(".") if part),
        read_processor(_cpuinfo(), abilities.lacked),
        memory.total,
        memory.available,
        storages=spaces,
        lacks=lacks,
        loads_tpm=True,
        tags_nics=True,
        converts_disks=True,
        sets_zfs_properties=True,
        lends_replicas=True,
        replicates_snapshots=True,
        addresses=await endpoint.addresses(),
        unmet=watcher.unmet,
    )
    if not hypervisor.opens_disks:  # simulated guests use none of the real memory
        total = abilities.host_memory or memory.total
        used = sum(each.memory_host for each in await hypervisor.usage())
        return replace(host, memory=total, memory_free=total - used)
    return replace(host, bridges=frozenset(await iproute.links()))


def _is_active(storages: StorageWatch, name: str) -> bool:
    try:
        return bool(storages.here(name))
    except Unavailable:
        return False


@cache
def _cpuinfo() -> str:
    return Path("/proc/cpuinfo").read_text().partition("\n\n")[0]


class Surveyor:
    """`memory_used` returns a running guest's last measured memory use, or 0."""

    def __init__(
        self,
        files: GuestFiles,
        volumes: Volumes,
        host: Callable[[], Awaitable[Host]],
        memory_used: Callable[[int], int],
    ) -> None:
        self._files, self._volumes, self._host, self._memory_used = files, volumes, host, memory_used
        self._reserved = 0

    def reserve_memory(self, size: int) -> None:
        """Memory that is free now, but that Ceph is going to use."""
        self._reserved = size

    async def host(self) -> Host:
        host, mappings = await self._host(), available_on(self._files.read, self._files.node)
        return replace(host, memory_free=host.memory_free - self._reserved, mappings=mappings)

    async def as_target(self, request: Survey) -> Host:
        host = await self.host()
        volumes: dict[str, int] = {}
        for storage in request.storages:
            if storage in host.storages and host.storages[storage].active:
                there = await self._volumes.look(storage, "list", content="images", guest=request.guest_id)
                volumes |= {without_base(f"{storage}:{one['name']}"): one["size"] for one in there}
        return replace(host, volumes=volumes | await self.sizes(set(request.library) - volumes.keys()))

    async def sizes(self, volumes: Iterable[str]) -> dict[str, int]:
        """Of those volumes that this node can access."""
        return {volume: image.size for volume in volumes if (image := await self._image(volume))}

    def machines(self) -> list[Found]:
        return list(map(self._files.here, self._files.own_ids()))

    async def migrants(self, wanted: Iterable[Found], source: Host, running: Iterable[int]) -> list[Migrant]:
        migrants, running = [], set(running)
        for found in wanted:
            images = {}
            for volume in volumes_of(found.config):
                if not is_of_host(volume) and not source.shares(volume) and (image := await self._image(volume)):
                    others = self._users(volume) - {found.guest_id}
                    with contextlib.suppress(NotFound, Unavailable):  # as if `_image` had failed
                        foreign = await foreign_data(self._volumes, volume, found.config)
                        images[volume] = replace(image, other_guest=min(others, default=None), foreign=foreign)
            for path, format_ in adoption.own_files(found.config).items():
                with contextlib.suppress(InvalidInput, NotFound, Unavailable):
                    images[path] = Image(path, *await self._volumes.look(LOCAL, "measure", path=path, format=format_))
            memory, runs = cores_and_memory(found.config.main)[1], found.guest_id in running
            used = min(self._memory_used(found.guest_id) or memory, memory) if runs else 0
            memory = used if found.kind is Kind.CONTAINER else memory  # its setting is a limit, and reserves nothing
            migrants.append(Migrant(found.guest_id, found.config, images, runs, memory, used))
        return migrants

    async def stands_alone(self, volumes: Iterable[str]) -> bool:
        """Whether none is a qcow2 image with snapshots or a backing file, which a replica cannot have."""
        for volume in (each for each in volumes if format_of(each) == "qcow2"):
            storage, _, name = volume.partition(":")
            try:
                image = await self._volumes.look(storage, "look", name=name)
                if image["parent"] or await self._volumes.look(storage, "snapshot_names", name=name):
                    return False
            except (InvalidInput, NotFound, Unavailable):
                return False
        return True

    def _users(self, image: str) -> set[int]:
        """The guests that use an image on this node. A linked clone's name begins with that of its base."""
        candidates = map(self._files.here, self._files.containing(image.partition(":")[2]))
        return {
            found.guest_id
            for found in candidates
            if any(image == (base_of(each) or each) for each in filter(is_image, volumes_of(found.config)))
        }

    async def _image(self, volume: str) -> Image | None:
        storage, _, name = volume.partition(":")
        try:
            found = await self._volumes.look(storage, "look", name=name)
        except (InvalidInput, NotFound, Unavailable):
            return None
        return Image(found["path"], found["size"], found["used"])
