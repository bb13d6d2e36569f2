"""The handlers of storages, backups, replication and high availability."""

from __future__ import annotations

from cluster.node.availability.handlers import AvailabilityHandlers
from cluster.node.backup.handlers import BackupHandlers
from cluster.node.backup.jobs.handlers import JobHandlers
from cluster.node.replication.handlers import ReplicationHandlers
from cluster.node.storage.download_handlers import DownloadHandlers
from cluster.node.storage.handlers import StorageHandlers
from cluster.node.storage.pool_handlers import PoolHandlers
from cluster.node.storage.registries import Registries
from cluster.node.storage.upload_handlers import UploadHandlers
from cluster.node.storage.volume_handlers import VolumeHandlers
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    rights, directory, guest_files = node.access.rights, node.access.directory, node.guests.files
    storages, volumes, backups, tasks = node.storages, node.volumes, node.backups, node.tasks
    disks, registries = node.guests.disks, Registries(node.uploads, volumes)
    return [
        StorageHandlers(storages, node.publisher, directory, rights),
        PoolHandlers(directory, node.local_store, storages, rights),
        VolumeHandlers(storages, volumes, guest_files, disks, backups.archives, backups.records, tasks, rights),
        UploadHandlers(node.uploads, storages, volumes, node.forwarding, tasks),
        DownloadHandlers(node.options.name, node.downloads, registries, storages, tasks, rights),
        BackupHandlers(backups, storages, guest_files, directory, tasks, rights),
        JobHandlers(node.jobs, guest_files, rights),
        ReplicationHandlers(node.replication, node.local_store, guest_files, rights),
        AvailabilityHandlers(node.availability, node.cluster_log),
    ]
