"""Constructs the handlers of storage, backups, replication and high availability."""

from __future__ import annotations

from cluster.node.availability.handlers import AvailabilityHandlers
from cluster.node.backup.handlers import BackupHandlers
from cluster.node.backup.jobs.handlers import JobHandlers
from cluster.node.backup.repository_handlers import RepositoryHandlers
from cluster.node.full_disk.handlers import DiskUsageHandlers
from cluster.node.host_disks.handlers import HostDiskHandlers
from cluster.node.replication.handlers import ReplicationHandlers
from cluster.node.storage.download_handlers import DownloadHandlers
from cluster.node.storage.handlers import StorageHandlers
from cluster.node.storage.pool_handlers import PoolHandlers
from cluster.node.storage.registries import Registries
from cluster.node.storage.scan_handlers import ScanHandlers
from cluster.node.storage.upload_handlers import UploadHandlers
from cluster.node.storage.volume_handlers import VolumeHandlers
from cluster.node.volume_copies.handlers import VolumeCopyHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    rights, directory, guest_files = node.access.rights, node.access.directory, node.guests.files
    storages, volumes, backups, tasks = node.storages, node.volumes, node.backups, node.tasks
    disks, registries = node.guests.disks, Registries(node.uploads, volumes, node.proxy)
    return [
        StorageHandlers(storages, node.publisher, directory, rights, node.ceph_loader),
        ScanHandlers(node.options, storages, volumes, directory.read),
        HostDiskHandlers(node.options, guest_files, directory, tasks, rights, node.local_store.nodes, node.ceph_loader),
        DiskUsageHandlers(node.options, storages, rights),
        PoolHandlers(directory, node.local_store, storages, rights),
        VolumeHandlers(storages, volumes, guest_files, disks, backups.archives, backups.records, tasks, rights),
        VolumeCopyHandlers(node.guests, node.forwarding.others),
        UploadHandlers(node.uploads, storages, volumes, node.forwarding, tasks),
        DownloadHandlers(node.options.name, node.downloads, registries, storages, tasks, rights),
        BackupHandlers(backups, storages, guest_files, directory, tasks, rights, node.availability.editor),
        RepositoryHandlers(backups.repositories),
        JobHandlers(node.jobs, guest_files, rights, node.publisher.current),
        ReplicationHandlers(node.replication, node.local_store, guest_files, rights),
        AvailabilityHandlers(node.availability, node.cluster_log, rights),
    ]
