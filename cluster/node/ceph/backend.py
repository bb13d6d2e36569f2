"""Chooses what runs Ceph on a node. A demo node never gets this machine's packages, disks or Ceph files."""

from __future__ import annotations

from cluster.node.ceph.client import CephClient
from cluster.node.ceph.host.interface import CephHost
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.device_paths import device_paths
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore


def make_backend(options: Options, store: LocalStore, guest_files: GuestFiles) -> tuple[CephHost, CephClient]:
    """Imports only the implementation that it chooses."""
    if options.simulates_ceph:
        from cluster.node.ceph.simulated.backend import simulated_backend

        return simulated_backend(options)
    from cluster.node.ceph.rados_client import RadosClient

    return _real_host(options, guest_files), RadosClient(options, store)


def _real_host(options: Options, guest_files: GuestFiles) -> CephHost:
    if options.ceph_devices:
        from cluster.node.ceph.host.namespace import NamespaceCephHost

        return NamespaceCephHost(options.name, options.ceph_devices)
    from cluster.node.ceph.host.debian import DebianCephHost

    return DebianCephHost(options.state_dir, lambda: device_paths(guest_files, with_snapshots=True))
