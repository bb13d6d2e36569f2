"""Unmanaged LXC containers on this host: list, adopt while running, or return to LXC. Their files are not changed."""

from __future__ import annotations

import asyncio

from cluster.control.guest_requests import UnmanagedGuest
from cluster.errors import Conflict, NotFound
from cluster.guests.adoption import is_adopted
from cluster.guests.keys import Kind
from cluster.guests.lxc_adoption import config_of
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.operations import Operations
from cluster.node.host.memory import read_memory

PREFIX = "lxc:"  # followed by the name, in place of a VM's UUID


class ContainerAdoption:
    def __init__(self, files: GuestFiles, operations: Operations, host: ContainerHost, guests: Provisioning) -> None:
        self._files, self._operations, self._host, self._guests, self._turn = (
            files,
            operations,
            host,
            guests,
            asyncio.Lock(),
        )
        host.know(self.names)

    def names(self) -> dict[int, str]:
        """Only this node's: another node may have a container of the same name."""
        adopted = self._files.adopted(Kind.CONTAINER)
        return {each: name for each, name in adopted.items() if self._files.find(each).node == self._files.node}

    async def rows(self) -> list[UnmanagedGuest]:
        return [
            {"uuid": PREFIX + each.name, "type": "lxc", "name": each.name, "status": each.run.value, "obstacles": []}
            for each in await self._host.foreign()
        ]

    async def adopt(self, uuid: str, guest_id: int | None, user: str) -> int:
        async with self._turn:
            found = next((each for each in await self._host.foreign() if PREFIX + each.name == uuid), None)
            if found is None:
                raise NotFound(
                    Message("LXC on {node} has no unmanaged container with this name.", node=self._files.node)
                )
            config = config_of(found.name, found.text, read_memory().total)
            return await self._guests.adopt(config, guest_id, user)

    def give_back(self, guest_id: int, user: str) -> str:
        if not is_adopted(self._files.here(guest_id).config):
            raise Conflict(Message("This container was not adopted from LXC."))
        return self._operations.start("vzgiveback", guest_id, user, lambda task: self._files.remove(guest_id, user))
