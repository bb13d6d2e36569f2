"""Whether this node has what a guest needs to start: the hypervisor, its storages, mounts and bridges."""

from __future__ import annotations

import socket

from cluster.errors import NotFound, Unavailable
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.requirements import requirements
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage import fstab


class Readiness:
    def __init__(self, node: str, hypervisor: Hypervisor, storages: StorageWatch) -> None:
        self._node, self._hypervisor, self._storages, self._processes = node, hypervisor, storages, ProcessPool()

    async def missing(self, config: GuestConfig) -> str:
        """The first thing to wait for, as a message, or ""."""
        if config.kind is Kind.MACHINE and (problem := (await self._hypervisor.abilities()).problem):
            return Message("Waiting for libvirt. {problem}", problem=problem)
        needed = requirements(config)
        for name in needed.storages:
            if message := self._storage(name):
                return message
        if not self._hypervisor.opens_disks:  # simulated guests use nothing of the host
            return ""
        for path in needed.paths:
            try:
                mount_point = await fstab.missing_mount(path, self._processes)
            except Unavailable:
                mount_point = path
            if mount_point:
                return Message("Waiting for the mount at {mount_point}.", mount_point=mount_point)
        return next(
            (Message("Waiting for bridge {name}.", name=name) for name in needed.bridges if not _has_interface(name)),
            "",
        )

    def _storage(self, name: str) -> str:
        """A storage that is not configured for this node will not appear by itself: the start reports that."""
        try:
            storage = self._storages.one(name)
        except NotFound:
            return ""
        if storage.disabled or not storage.is_used or not storage.is_for(self._node):
            return ""
        return Message("Waiting for storage {name}.", name=name) if self._storages.room(name) is None else ""


def _has_interface(name: str) -> bool:
    return any(name == each for _, each in socket.if_nameindex())
