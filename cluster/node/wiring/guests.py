"""The handlers for VMs, containers, consoles and migration."""

from __future__ import annotations

from cluster.node.containers.checks import ContainerChecks
from cluster.node.containers.handlers import ContainerHandlers
from cluster.node.guests.config_handlers import ConfigHandlers
from cluster.node.guests.console_handlers import ConsoleHandlers
from cluster.node.guests.disk_handlers import DiskHandlers, SnapshotHandlers
from cluster.node.guests.inventory import Inventory
from cluster.node.guests.lifecycle_handlers import AdoptionHandlers, ProvisioningHandlers, TrashHandlers
from cluster.node.guests.power_handlers import PowerHandlers
from cluster.node.guests.status_handlers import StatusHandlers
from cluster.node.migration.handlers import MigrationHandlers
from cluster.node.peer_line_handlers import PeerLineHandlers
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    guests, rights, ha = node.guests, node.access.rights, node.availability.report
    files, containers, migration = guests.files, guests.containers, guests.migration
    checks = ContainerChecks(rights, guests.disks.ownership, node.storages)
    inventory = Inventory(files, node.jobs.files, ha.of_guest)
    return [
        StatusHandlers(files, inventory, guests.usage, node.publisher, node.board, ha, node.access.directory, rights),
        ConfigHandlers(files, guests.tasks, guests.disks, guests.settings, containers.settings, checks, rights),
        ProvisioningHandlers(
            files=files,
            ids=node.guest_ids,
            vms=guests.provisioning,
            containers=containers.provisioning,
            container_checks=checks,
            ownership=guests.disks.ownership,
            images=guests.images,
            storages=node.storages,
            forwarding=node.forwarding,
            backup_jobs=node.jobs,
            rights=rights,
        ),
        TrashHandlers(guests.deleted, rights),
        AdoptionHandlers(files, guests.adoption, containers.adoption, node.storages),
        PowerHandlers(files, guests.power, containers.power, guests.together, guests.boot, guests.agent),
        DiskHandlers(
            files, guests.tasks, guests.settings, guests.disk_moves, containers.volumes, containers.power, checks
        ),
        SnapshotHandlers(files, guests.snapshots, containers.snapshots, guests.hypervisor, containers.power),
        ContainerHandlers(files, containers.host, containers.provisioning, checks, rights),
        ConsoleHandlers(guests.consoles, node.keys, node.served),
        MigrationHandlers(
            files, migration.planning, migration.departure, migration.maintenance, migration.balance, node.forwarding
        ),
        PeerLineHandlers(guests.consoles, migration, node.peer_images, node.jobs, node.replication, node.keys, rights),
    ]
