"""Constructs the services for storage, networks and guests."""

from __future__ import annotations

from cluster.availability.files import Files
from cluster.membership import roles
from cluster.netconfig import kernel
from cluster.node.ceph.lockout import CephLockout
from cluster.node.containers.assembly import make_container_host
from cluster.node.firewall.assembly import Firewall
from cluster.node.guest_networks.assembly import GuestNetworks
from cluster.node.guests.assembly import Guests, make_hypervisor
from cluster.node.guests.config.id_reservations import IdReservations
from cluster.node.host.simulated_system import SimulatedSystem
from cluster.node.host.system import RealSystem, System
from cluster.node.host_disks.isolation import GuestDiskIsolation, of_this_host
from cluster.node.host_network.assembly import HostNetwork, simulated_host
from cluster.node.host_network.real_host import RealHost
from cluster.node.migration.addresses import Endpoint
from cluster.node.network_test.service import NetworkTest
from cluster.node.options import Options
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.peer_lines import PeerLines
from cluster.node.sdn.assembly import SdnConfig
from cluster.node.signals import AsyncSignal
from cluster.node.storage.cleanup import StorageCleanup
from cluster.node.storage.downloads import Downloads
from cluster.node.storage.history import UsageHistory
from cluster.node.storage.peer_images import PeerImages
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.wiring.core import CoreServices
from cluster.storage import restic_records
from cluster.storage.definition import PATH as STORAGE_CFG
from cluster.storage.secrets import with_secrets


class GuestServices(CoreServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        self._build_storage()
        self._build_guest_networks()
        self._build_guests()
        self._build_host_network()

    def _build_storage(self) -> None:
        options, store = self.options, self.local_store
        self.ceph_lockout = CephLockout(store, lambda: self.removed.sentence)
        self.storages = StorageWatch(
            options.name,
            str(options.local_storage),
            lambda: store.tree.read(STORAGE_CFG),
            self.sender.send,
            self.environment.storage_probe,
            lambda storage: restic_records.with_ids(
                with_secrets(storage, store.tree.read, str(options.storage_runtime)),
                store.tree.read(restic_records.path_of(options.name)),
            ),
            UsageHistory(options.state_dir / "storage-history.json"),
            is_witness=lambda: roles.is_witness(store.tree, options.name),
            lockout=self.ceph_lockout,
        )
        store.committed.connect(lambda _changes, _whole: self.storages.committed())
        self.board.member_joined.connect(self.storages.tell)
        self.uploads = Uploads(options.state_dir / "uploads", options.web_user)
        self.volumes = NodeVolumes(self.storages, self.environment.simulated_volumes)
        self.volumes.snapshots_deleted.connect(self.cluster_log.write)
        self.proxy = ProxyOption(lambda path: store.tree.read(path))
        self.downloads = Downloads(WebFiles(), self.uploads, self.volumes, self.storages.room, self.proxy)
        self.peer_lines = PeerLines(self.forwarding, store.node_id, self.keys.corosync)
        self.peer_images = PeerImages(self.volumes, self.uploads, self.peer_lines.open, self.forwarding.others)

    def _build_guest_networks(self) -> None:
        options, store = self.options, self.local_store
        self.network_host = (
            RealHost(options.state_dir, self.tasks, self.publisher.current, options.port)
            if options.engine == "corosync"
            else simulated_host(options)
        )
        self.guest_networks = GuestNetworks(options, store, self.board, self.sender.send, self.publisher.current)
        self.sdn = SdnConfig(options, store, self.guest_networks.reports, self.publisher.current)
        self.guest_networks.reports.changed.connect(lambda: self.publisher.publish("sdn", {}))
        self.firewall = Firewall(
            options, store, self.publisher.current, self.cluster_log.write, self.guest_networks.addresses.current
        )

    def _build_guests(self) -> None:
        options, store = self.options, self.local_store
        self.hypervisor = make_hypervisor(
            options.machines_by,
            self.environment.simulated_memory,
            expects_emulation=options.expects_emulation,
            pid_dir=options.pid_dir,
        )
        self.ha_files = Files(lambda: store.tree)
        self.guest_starting: AsyncSignal[[int]] = AsyncSignal()
        self.endpoint = Endpoint(options.address, options.port, has_host=options.engine == "corosync")
        is_real = options.engine == "corosync" and not options.simulated_system
        self.system: System = RealSystem(options.state_dir) if is_real else SimulatedSystem(options.state_dir)
        self.guests = Guests(
            name=options.name,
            local_store=store,
            tasks=self.tasks,
            storages=self.storages,
            volumes=self.volumes,
            hypervisor=self.hypervisor,
            folder=options.machines_dir,
            say=self.sender.send,
            rights=self.access.rights,
            open_line=self.peer_lines.open,
            figures=options.state_dir / "machine-archive",
            downloads=self.downloads,
            peer_images=self.peer_images,
            others=lambda: self.forwarding.others(offline_too=True),
            container_host=make_container_host(options.machines_by),
            guard=self.guest_starting.emit,
            is_protected=self.ha_files.manages,
            endpoint=self.endpoint,
            quorum=self.quorum,
            vlans=self.guest_networks.vlans,
            ages=self.ages,
            node_dns=self.system.upstream_dns,
        )
        store.committed.connect(lambda _changes, _whole: self.guests.migration.arrival.committed())
        store.phase_changed.connect(self.guests.strays.changed.set)
        self.board.member_joined.connect(self.guests.watcher.tell)
        isolation = of_this_host(options.name, options.state_dir, options.pid_dir) if is_real else None
        self.guest_disks = GuestDiskIsolation(
            self.guests.files, self.storages.all, self._running_anywhere, self.quorum.is_present, isolation
        )
        store.committed.connect(lambda _changes, _whole: self.guest_disks.committed())
        self.guest_starting.connect(self.guest_disks.before_start)
        self.storage_cleanup = StorageCleanup(
            runtime=options.storage_runtime,
            storages=self.storages,
            volumes=self.volumes,
            busy=self.guests.busy,
            is_ready=self.quorum.is_present,
        )
        self.guest_ids = IdReservations(self.guests.ids, self.guests.files, self.board, store.node_id, self.sender.say)

    def _running_anywhere(self) -> set[int]:
        nodes = state.nodes if (state := self.publisher.current()) else ()
        return {each.guest_id for node in nodes for each in node.machines}

    def _build_host_network(self) -> None:
        options, store, guest_files = self.options, self.local_store, self.guests.files
        self.host_network = HostNetwork(options, self.network_host, store, self.tasks, guest_files)
        layout = kernel.read if options.engine == "corosync" else self.network_host.layout
        self.network_test = NetworkTest(options, store, guest_files, layout, self.forwarding, self.peer_lines.open)
