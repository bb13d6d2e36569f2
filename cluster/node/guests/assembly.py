"""Constructs the services for a node's guests."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from cluster.guests.identifiers import Identifiers
from cluster.guests.keys import Kind
from cluster.hypervisor.absent import NoHypervisor
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.containers.base import ContainerHost
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node.access.rights import Rights
from cluster.node.ages import Ages
from cluster.node.containers.assembly import Containers
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.admission import Admission
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.console.consoles import Consoles
from cluster.node.guests.lifecycle.adoption import Adoption
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.disk_moves import DiskMoves
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.lifecycle.recovery import Recovery
from cluster.node.guests.lifecycle.settings import Settings
from cluster.node.guests.lifecycle.snapshots import GuestSnapshots
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.agent import GuestAgent
from cluster.node.guests.runtime.ballooning import Ballooning
from cluster.node.guests.runtime.boot import BootStart
from cluster.node.guests.runtime.bulk_actions import BulkActions, Power
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.cloud_init import NodeDns
from cluster.node.guests.runtime.out_of_space import OutOfSpace
from cluster.node.guests.runtime.power import Guard, PowerControl
from cluster.node.guests.runtime.readiness import Readiness
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.runtime.strays import Strays
from cluster.node.guests.status.addresses import AddressWatch
from cluster.node.guests.status.cpu_watch import CpuWatch
from cluster.node.guests.status.file_systems import FileSystemWatch
from cluster.node.guests.status.requirement_watch import RequirementWatch
from cluster.node.guests.status.rows import GuestRows
from cluster.node.guests.status.usage_history import UsageHistory
from cluster.node.guests.status.watch import GuestWatch
from cluster.node.guests.tasks import GuestTasks
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.images import Images
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.guests.volumes.ownership import Ownership
from cluster.node.host.memory import read_memory
from cluster.node.host.settings import upstream_dns
from cluster.node.lifecycle import NodeService
from cluster.node.migration.addresses import Endpoint
from cluster.node.migration.assembly import Migration, Peers
from cluster.node.migration.survey import Surveyor, this_host
from cluster.node.peer_lines import OpenLine
from cluster.node.status.messages import Machines
from cluster.node.storage.downloads import Downloads
from cluster.node.storage.peer_images import PeerImages
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.quorum import StoreQuorum
from cluster.node.tasks.task_runner import TaskRunner
from cluster.storage.bandwidth import BandwidthLimits


def make_hypervisor(kind: str, host_memory: int, *, expects_emulation: bool, pid_dir: Path) -> Hypervisor:
    if kind == "libvirt":
        return LibvirtHypervisor(expects_emulation=expects_emulation, pid_dir=pid_dir)
    return SimulatedHypervisor(time.time, host_memory=host_memory) if kind == "simulated" else NoHypervisor()


class Guests(NodeService):
    """`folder` holds the sockets of running guests, and `figures` their usage history. `others` returns the other
    nodes. HA, not this node, starts and stops a guest that `is_protected`."""

    def __init__(
        self,
        name: str,
        local_store: LocalStore,
        tasks: TaskRunner,
        storages: StorageWatch,
        volumes: NodeVolumes,
        hypervisor: Hypervisor,
        folder: Path,
        say: Callable[[Machines], None],
        rights: Rights,
        open_line: OpenLine,
        figures: Path,
        downloads: Downloads,
        peer_images: PeerImages,
        others: Callable[[], Sequence[str]],
        container_host: ContainerHost,
        guard: Guard,
        is_protected: Callable[[int], bool],
        endpoint: Endpoint,
        quorum: StoreQuorum,
        vlans: VlanBridges,
        ages: Ages,
        node_dns: NodeDns = upstream_dns,
    ) -> None:
        self.hypervisor, self.ids, self.ages = hypervisor, Identifiers(), ages
        self.tasks = guest_tasks = GuestTasks(tasks)
        store = ApiStore(local_store)
        self.files = files = GuestFiles(name, store)
        self.rows = GuestRows(files)
        self.usage = UsageHistory(figures, files, time.time)
        self.watcher = GuestWatch(hypervisor, container_host, self._publish_states)
        self.addresses = AddressWatch(
            files, hypervisor, container_host, self.watcher.running, self.watcher.set_addresses
        )
        self.file_systems = FileSystemWatch(files, hypervisor, self.watcher.running, self.watcher.set_file_systems)
        self._cpus = CpuWatch(files, hypervisor, is_protected, self.watcher.show_unsupported)
        self._publish = say
        self._is_ready = quorum.is_present
        self.start_rule = rule = StartRule(files, quorum, storages.all, is_protected, folder)
        limits = BandwidthLimits(lambda path: store.tree.read(path), rights.may)
        self.disks = disks = Disks(
            volumes, storages.one, Ownership(files, store, storages.all), limits, hypervisor.define_secret
        )
        self.admission = Admission(files, disks, rights)
        self.operations = operations = Operations(files, guest_tasks, disks, self.admission, rule.check_current)
        is_real = isinstance(hypervisor, LibvirtHypervisor)
        room = Room(lambda: read_memory().available if is_real else None, storages.size)
        self.images = Images(
            downloads, volumes, lambda: (one for one in storages.all() if storages.room(one.name)), peer_images
        )
        live_copies = LiveCopies(files, hypervisor, disks, container_host)
        self._out_of_space = OutOfSpace(files, hypervisor, storages, self.watcher.states, rule)
        self.vlans = vlans
        self.power = PowerControl(files, operations, hypervisor, disks, folder, rule, room, guard, self.vlans, node_dns)
        self._requirements = RequirementWatch(
            files, vlans, self.power.devices.resolver, container_host, volumes, is_protected, self.watcher.show_unmet
        )
        self.settings = Settings(
            files,
            operations,
            hypervisor,
            disks,
            live_copies,
            os.urandom,
            self.power.devices,
            self.vlans,
            self.power.pending,
        )
        self.snapshots = GuestSnapshots(files, operations, self.power, hypervisor, disks)
        self.consoles = Consoles(files, tasks, hypervisor, container_host, folder, open_line)
        self.deleted = DeletedGuests(files, store, operations, disks, rights, ages)
        self.provisioning = Provisioning(
            files, operations, self.power, disks, self.ids, self.deleted, live_copies, room=room, images=self.images
        )
        self.containers = Containers(
            files,
            operations,
            container_host,
            disks,
            self.provisioning,
            self.deleted,
            room,
            self.images.from_peers,
            folder,
            rule,
            guard,
            self.vlans,
        )
        host = partial(this_host, name, hypervisor, container_host, storages, endpoint, self.watcher)
        self.migration = Migration(
            files,
            store,
            operations,
            tasks,
            hypervisor,
            disks,
            self.power,
            self.containers.power,
            Surveyor(files, volumes, host, self.watcher.memory_used),
            Peers(others, open_line, self.images.from_peers, endpoint),
            lambda user, guest_id: rights.may(user, f"/vms/{guest_id}", "VM.Migrate"),
        )
        self.adoption = Adoption(files, operations, hypervisor, disks, self.power, self.provisioning)
        self.agent = GuestAgent(files, hypervisor)
        self.disk_moves = DiskMoves(
            files, operations, hypervisor, disks, live_copies, self.power.firmware, self.containers.power
        )
        power: dict[Kind, Power] = {Kind.MACHINE: self.power, Kind.CONTAINER: self.containers.power}
        self.together = BulkActions(
            files,
            guest_tasks,
            power,
            lambda user, guest_id: rights.may(user, f"/vms/{guest_id}", "VM.PowerMgmt") and not is_protected(guest_id),
        )
        self.boot = BootStart(
            files,
            guest_tasks,
            power,
            progress_file=folder.with_suffix(".started"),
            is_open=lambda: local_store.is_open,
            rule=rule,
            missing=Readiness(name, hypervisor, storages).missing,
            publish=self.watcher.show_waiting,
        )
        tasks.subscribe(self.boot.on_task)
        self.strays = Strays(
            files,
            {Kind.MACHINE: hypervisor, Kind.CONTAINER: container_host},
            self.watcher.running,
            members=lambda: [each.name for each in local_store.nodes()] if quorum.is_present() else [],
            migrating=self.migration.leftovers.noted,
            held=guest_tasks.held,
            mark=rule.stale_mark,
        )
        self.recovery = Recovery(
            files,
            tasks,
            self.provisioning,
            self.snapshots,
            self.disk_moves,
            self.power.hibernation,
            self.deleted,
            guest_tasks.is_held,
            self._is_ready,
            self.migration.settle,
            self.containers.volumes.settle,
        )

    async def check_start(self, guest_id: int) -> None:
        self.files.check_role(self.files.node)
        if self.files.is_here(guest_id):  # a guest that is migrating here runs only after a change in the store
            await self.start_rule.check(guest_id)

    def busy(self) -> set[int]:
        """The guests that run here, or that a task works on."""
        return {*self.watcher.running(), *self.tasks.held()}

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(self.recovery.watch())
            group.create_task(self.migration.watch(self._is_ready))
            group.create_task(self.migration.balance.watch())
            group.create_task(self.deleted.watch())
            group.create_task(self.vlans.watch(self.files, self._is_ready))
            group.create_task(self.watcher.watch())
            group.create_task(self._cpus.watch(self._is_ready))
            group.create_task(self._requirements.watch(self._is_ready))
            group.create_task(self.usage.watch())
            group.create_task(self.addresses.watch())
            group.create_task(self.file_systems.watch())
            group.create_task(self.power.firmware.watch())
            group.create_task(self.power.devices.watch())
            group.create_task(self.power.hooks.watch())
            group.create_task(self.containers.power.hooks.watch())
            group.create_task(Ballooning(self.files, self.hypervisor).watch())
            group.create_task(self.start_rule.watch())
            group.create_task(self.strays.watch())
            group.create_task(self.boot.begin())
            group.create_task(self._out_of_space.watch())

    def _publish_states(self, states: Machines) -> None:
        self.usage.hear(states.machines)
        self._publish(states)

    async def close(self) -> None:
        """Guests keep running."""
        await self.consoles.close()
        await self.usage.close()
        await self.hypervisor.close()
        await self.containers.host.close()
