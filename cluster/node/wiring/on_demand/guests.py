"""Constructs the handlers of VMs and containers."""

from __future__ import annotations

import time

import cluster.node.availability.watchdog_devices  # noqa: F401 (an upgrade preloads it through this module)
from cluster.node import dispatch
from cluster.node.bulk.handlers import BulkHandlers
from cluster.node.bulk.steps import GuestSteps
from cluster.node.containers.file_system_handlers import FileSystemHandlers
from cluster.node.containers.handlers import ContainerHandlers
from cluster.node.devices.handlers import DeviceHandlers
from cluster.node.guests.handlers.agent_handlers import AgentHandlers
from cluster.node.guests.handlers.capability_handlers import CapabilityHandlers
from cluster.node.guests.handlers.config_handlers import ConfigHandlers
from cluster.node.guests.handlers.console_handlers import ConsoleHandlers
from cluster.node.guests.handlers.disk_handlers import DiskHandlers, SnapshotHandlers
from cluster.node.guests.handlers.hibernation_handlers import BulkHibernation
from cluster.node.guests.handlers.inspection_handlers import InspectionHandlers
from cluster.node.guests.handlers.lifecycle_handlers import AdoptionHandlers, ProvisioningHandlers, TrashHandlers
from cluster.node.guests.handlers.power_handlers import PowerHandlers
from cluster.node.guests.handlers.status_handlers import GuestStatusHandlers
from cluster.node.guests.status.details import VmDetails
from cluster.node.guests.status.inventory import Inventory
from cluster.node.migration.handlers import MigrationHandlers
from cluster.node.migration.sharing import SharedAccess
from cluster.node.snapshots.handlers import SnapshotListHandlers
from cluster.node.snapshots.listing import SnapshotListing
from cluster.node.snapshots.schedule_handlers import ScheduleHandlers
from cluster.node.storage.catalog_handlers import TemplateCatalog
from cluster.node.store.api_store import ApiStore
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    guests, rights, ha = node.guests, node.access.rights, node.availability.report
    files, containers = guests.files, guests.containers
    catalog = TemplateCatalog(
        node.options.state_dir / "templates.json", files.read, node.downloads, node.storages, node.tasks
    )
    inventory = Inventory(files, node.jobs.files, ha.of_guest)
    snapshots = SnapshotListing(selection := node.snapshot_selection, time.time)
    return [
        GuestStatusHandlers(
            files,
            inventory,
            guests.usage,
            guests.watcher,
            node.publisher,
            node.board,
            ha,
            guests.rows,
            rights,
            guests.start_rule,
            VmDetails(guests.hypervisor),
        ),
        ConfigHandlers(
            files,
            guests.tasks,
            guests.power.cloud_init,
            rights,
            guests.settings,
            containers.settings,
            node.timeline.recorder.record,
        ),
        provisioning_handlers(node),
        DeviceHandlers(guests.power.devices, files, ApiStore(node.local_store), rights),
        TrashHandlers(guests.deleted, node.cluster_log),
        AdoptionHandlers(files, guests.adoption, containers.adoption, node.storages),
        *_action_handlers(node),
        BulkHibernation(files, guests.power, node.ha_files.manages, node.tasks, rights),
        DiskHandlers(files, guests.settings, guests.disk_moves, containers.volumes, guests.disks.ownership),
        SnapshotHandlers(files, guests.snapshots, containers.snapshots, guests.hypervisor, containers.power),
        SnapshotListHandlers(files, snapshots, node.snapshot_sizes, node.snapshot_tasks),
        ScheduleHandlers(
            ApiStore(node.local_store), files, rights, selection, snapshots, node.publisher.current, time.time
        ),
        ContainerHandlers(
            files, containers.host, containers.provisioning, catalog, node.availability.editor.add_resource
        ),
        FileSystemHandlers(files, guests.operations, containers.power, containers.volumes, guests.disks),
        catalog,
        AgentHandlers(guests.agent),
        InspectionHandlers(files, guests.tasks, guests.disks, guests.power, guests.hypervisor, node.storages),
        ConsoleHandlers(guests.consoles, node.keys, node.served, rights, node.access.callers, node.options.address),
        BulkHandlers(
            files, guest_steps(node), node.ha_files.manages, node.tasks, node.forwarding, node.peer_lines.open, rights
        ),
        CapabilityHandlers(files, guests.hypervisor, rights),
    ]


def guest_steps(node: Services) -> GuestSteps:
    guests = node.guests
    handlers = dispatch.table(_action_handlers(node), node.access.rights, node.availability.interceptor.wrap)
    return GuestSteps(guests.files, guests.hypervisor, guests.containers.host, node.tasks, handlers)


def _action_handlers(node: Services) -> list[object]:
    guests, rights = node.guests, node.access.rights
    files, containers, migration = guests.files, guests.containers, guests.migration
    return [
        PowerHandlers(
            files,
            guests.power,
            containers.power,
            guests.together,
            guests.boot,
            guests.agent,
            guests.strays,
            node.tasks,
            rights,
        ),
        MigrationHandlers(
            files, migration.planning, migration.departure, migration.maintenance, migration.balance, node.forwarding
        ),
    ]


def provisioning_handlers(node: Services) -> ProvisioningHandlers:
    guests = node.guests
    return ProvisioningHandlers(
        files=guests.files,
        ids=node.guest_ids,
        foreign_ids=guests.admission.foreign_ids,
        vms=guests.provisioning,
        containers=guests.containers.provisioning,
        storages=node.storages,
        forwarding=node.forwarding,
        shared_access=SharedAccess(
            node.peer_lines.open, lambda name: node.volumes.is_simulated(node.storages.one(name))
        ),
    )
