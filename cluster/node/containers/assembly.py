"""Constructs the services for a node's containers."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from cluster.hypervisor.absent import REASON
from cluster.hypervisor.containers.base import ContainerHost
from cluster.hypervisor.containers.lxc import LxcContainers
from cluster.hypervisor.containers.simulated import SimulatedContainers
from cluster.node.containers.adoption import ContainerAdoption
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.provisioning import ContainerProvisioning
from cluster.node.containers.settings import ContainerSettings
from cluster.node.containers.snapshots import ContainerSnapshots
from cluster.node.containers.volumes import ContainerVolumes
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.power import Guard
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks


def make_container_host(hypervisor: str) -> ContainerHost:
    """Containers are simulated if VMs are."""
    if hypervisor == "libvirt":
        return LxcContainers()
    return SimulatedContainers(time.time, "" if hypervisor == "simulated" else REASON)


class Containers:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        host: ContainerHost,
        disks: Disks,
        guests: Provisioning,
        deleted: DeletedGuests,
        room: Room,
        bring: Callable[[Task, str], Awaitable[None]],
        folder: Path,
        rule: StartRule,
        guard: Guard,
        vlans: VlanBridges,
    ) -> None:
        hooks = Hooks(files, disks, folder.with_suffix(".container-hooks"), host.running)
        self.host, self.power = host, ContainerPower(files, operations, host, disks, rule, guard, vlans, hooks)
        self.volumes = ContainerVolumes(files, operations, self.power, disks)
        parts = (files, operations, self.power, self.volumes, disks)
        self.settings, self.snapshots = ContainerSettings(*parts), ContainerSnapshots(*parts)
        self.provisioning = ContainerProvisioning(*parts, guests, deleted, room, bring)
        self.adoption = ContainerAdoption(files, operations, host, guests)
