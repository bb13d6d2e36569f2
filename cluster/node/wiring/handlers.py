"""Constructs the handlers of every subject, each with the services that it uses."""

from __future__ import annotations

from functools import partial

from cluster.node.access.acl_handlers import AclHandlers
from cluster.node.access.bridges import BridgeAccess
from cluster.node.access.factor_handlers import FactorHandlers
from cluster.node.access.realm_handlers import RealmHandlers
from cluster.node.access.root_session_handlers import RootSessionHandlers
from cluster.node.access.session_handlers import SessionHandlers
from cluster.node.access.sign_in_handlers import SignInHandlers
from cluster.node.access.token_handlers import TokenHandlers
from cluster.node.access.user_handlers import UserHandlers
from cluster.node.acme.account_handlers import AccountHandlers
from cluster.node.acme.handlers import AcmeHandlers
from cluster.node.acme.plugin_handlers import PluginHandlers
from cluster.node.alerts.handlers import AlertHandlers
from cluster.node.availability.handlers import AvailabilityHandlers
from cluster.node.backup.handlers import BackupHandlers
from cluster.node.backup.jobs.handlers import JobHandlers
from cluster.node.backup.missing_disk_handlers import MissingDiskHandlers
from cluster.node.backup.repository_handlers import RepositoryHandlers
from cluster.node.certificates.handlers import CertificateHandlers
from cluster.node.certificates.key_handlers import KeyHandlers
from cluster.node.checks.handlers import CheckHandlers
from cluster.node.checks.host_checks import HostChecks
from cluster.node.checks.host_facts import HostCollector, HostFiles
from cluster.node.checks.node_check import NodeCheck
from cluster.node.checks.runner import Checks
from cluster.node.checks.surveyor import NodeSurveyor
from cluster.node.checks.surveys import Surveys
from cluster.node.checks.verification import Verification
from cluster.node.console_offers import Offers
from cluster.node.containers.file_system_handlers import FileSystemHandlers
from cluster.node.containers.handlers import ContainerHandlers
from cluster.node.devices.handlers import DeviceHandlers
from cluster.node.evacuation.local import LocalEvacuation
from cluster.node.evacuation.service import Evacuation
from cluster.node.events.handlers import EventHandlers
from cluster.node.firewall.handlers import FirewallHandlers
from cluster.node.guest_networks.handlers import VnetStatusHandlers
from cluster.node.guests.handlers.agent_handlers import AgentHandlers
from cluster.node.guests.handlers.config_handlers import ConfigHandlers
from cluster.node.guests.handlers.console_handlers import ConsoleHandlers
from cluster.node.guests.handlers.disk_handlers import DiskHandlers, SnapshotHandlers
from cluster.node.guests.handlers.hibernation_handlers import BulkHibernation
from cluster.node.guests.handlers.inspection_handlers import InspectionHandlers
from cluster.node.guests.handlers.lifecycle_handlers import AdoptionHandlers, ProvisioningHandlers, TrashHandlers
from cluster.node.guests.handlers.power_handlers import PowerHandlers
from cluster.node.guests.handlers.status_handlers import GuestStatusHandlers
from cluster.node.guests.status.inventory import Inventory
from cluster.node.host.handlers import HostHandlers
from cluster.node.host_disks.handlers import HostDiskHandlers
from cluster.node.host_network.handlers import HostNetworkHandlers
from cluster.node.links.handlers import LinkHandlers
from cluster.node.membership.handlers import MembershipHandlers
from cluster.node.membership.join_handlers import JoinHandlers
from cluster.node.membership.role_handlers import RoleHandlers
from cluster.node.membership.status_handlers import MembershipStatusHandlers
from cluster.node.membership.vote_handlers import VoteHandlers
from cluster.node.metrics.handlers import MetricsHandlers
from cluster.node.migration.handlers import MigrationHandlers
from cluster.node.migration.sharing import SharedAccess
from cluster.node.network_rollout.handlers import RolloutHandlers
from cluster.node.network_rollout.member import Member
from cluster.node.network_test.handlers import NetworkTestHandlers
from cluster.node.peer_handlers import PeerHandlers
from cluster.node.peer_line_handlers import PeerLineHandlers
from cluster.node.power.handlers import HostPowerHandlers
from cluster.node.replication.handlers import ReplicationHandlers
from cluster.node.shell.handlers import ShellHandlers
from cluster.node.status.handlers import StatusHandlers
from cluster.node.status.replies import Replies
from cluster.node.storage.catalog_handlers import TemplateCatalog
from cluster.node.storage.download_handlers import DownloadHandlers
from cluster.node.storage.handlers import StorageHandlers
from cluster.node.storage.pool_handlers import PoolHandlers
from cluster.node.storage.registries import Registries
from cluster.node.storage.scan_handlers import ScanHandlers
from cluster.node.storage.upload_handlers import UploadHandlers
from cluster.node.storage.volume_handlers import VolumeHandlers
from cluster.node.store.api_store import ApiStore
from cluster.node.store.conflict_handlers import ConflictHandlers
from cluster.node.store.editor import Editor
from cluster.node.store.exchange_handlers import ExchangeHandlers
from cluster.node.store.handlers import StoreHandlers
from cluster.node.store.history_handlers import HistoryHandlers
from cluster.node.tasks.handlers import TaskHandlers
from cluster.node.updates.handlers import UpdateHandlers
from cluster.node.volume_copies.handlers import VolumeCopyHandlers
from cluster.node.volume_copies.target import CopyTarget
from cluster.node.what_if.handlers import WhatIfHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    subjects = (_status, _events, _access, _administration, _network, _membership, _storage, _guests)
    return [handlers for subject in subjects for handlers in subject(node)]


def _status(node: Services) -> list[object]:
    options, store = node.options, node.local_store
    editor = Editor(store, node.check, node.host.activate_configuration)
    return [
        StoreHandlers(store, editor, node.health, node.access.rights),
        HistoryHandlers(store, editor, node.access.rights),
        ConflictHandlers(store, editor),
        ExchangeHandlers(options, store, node.host, node.workflows),
        StatusHandlers(
            options, store, node.publisher, node.refresh, node.task_board, node.cluster_log, node.status_keys
        ),
        TaskHandlers(options.name, node.tasks, node.task_board, node.shutdown, node.access.rights),
        MetricsHandlers(node.archive, node.forwarding, store, node.health.scrubbing, node.task_counts),
        node.metrics_export,
        PeerHandlers(node.forwarding, node.keys, store, node.timeline),
    ]


def _events(node: Services) -> list[object]:
    return [
        EventHandlers(node.timeline),
        AlertHandlers(node.alerting, node.access.rights),
        WhatIfHandlers(node.local_store.document),
    ]


def _access(node: Services) -> list[object]:
    access, name = node.access, node.options.name
    return [
        SignInHandlers(
            directory=access.directory,
            rights=access.rights,
            sign_in=access.sign_in,
            factors=access.factors,
            openid=access.openid,
            sessions=access.sessions,
            keys=node.keys,
            former_keys=node.former,
            publisher=node.publisher,
            cluster_log=node.cluster_log,
        ),
        SessionHandlers(access.sessions, access.verify, node.keys, access.rights, access.confirmation),
        RootSessionHandlers(node.options, access.sessions, node.keys, lambda: node.served.fingerprint),
        UserHandlers(access.directory, access.rights, access.realms, access.sessions, access.confirmation),
        TokenHandlers(access.directory, access.tokens, access.confirmation),
        FactorHandlers(access.directory, access.rights, access.enrolment, access.confirmation),
        AclHandlers(access.directory, access.rights),
        RealmHandlers(access.directory, access.sessions, node.tasks, access.rights, access.realms),
        CertificateHandlers(name, node.local_store, node.served),
    ]


def _administration(node: Services) -> list[object]:
    name, rights, store = node.options.name, node.access.rights, ApiStore(node.local_store)
    state, open_line = node.publisher.current, node.peer_lines.open
    return [
        HostHandlers(name, rights, node.system, store, node.forwarding),
        HostPowerHandlers(name, node.system, state, node.guests, node.ha_files, node.cluster_log, rights),
        UpdateHandlers(name, node.updates, state, open_line, node.cluster_log, rights),
        ShellHandlers(node.shells, Offers(node.tasks, "vncshell"), node.forwarding, open_line, node.keys),
        AcmeHandlers(name, node.acme, rights),
        AccountHandlers(store, node.acme.authority, node.tasks, rights),
        PluginHandlers(store, rights),
    ]


def _evacuation(node: Services) -> Evacuation:
    local = LocalEvacuation(node.guests, node.storages, node.volumes, node.tasks)
    return Evacuation(
        local, node.guests.files, node.ha_files, node.replication.edits, node.publisher.current, node.peer_lines.open
    )


def _missing_disks(node: Services) -> MissingDiskHandlers:
    handlers = MissingDiskHandlers(
        node.local_store,
        node.guests,
        node.storages,
        node.volumes,
        node.backups.restores,
        node.replication,
        node.forwarding.others,
    )
    node.workflows.after_replacement.append(handlers.report)
    return handlers


def _host_network(node: Services) -> HostNetworkHandlers:
    access, name = node.access, node.options.name
    return HostNetworkHandlers(name, node.host_network, access.rights, BridgeAccess(access.rights, node.local_store))


def _rollout_member(node: Services) -> Member:
    return Member(node.options.name, _host_network(node), node.tasks, node.access.rights)


def _network(node: Services) -> list[object]:
    access, name = node.access, node.options.name
    return [
        _host_network(node),
        RolloutHandlers(name, _rollout_member(node), node.tasks, access.rights, node.peer_lines.open),
        NetworkTestHandlers(name, node.network_test, access.rights),
        *node.sdn.handlers(node.tasks, access),
        VnetStatusHandlers(node.guest_networks.running, node.guest_networks.reports, access.rights),
        FirewallHandlers(name, node.firewall, node.guests.containers.host, access.rights),
    ]


def _membership(node: Services) -> list[object]:
    options, store, host, workflows = node.options, node.local_store, node.host, node.workflows
    return [
        MembershipHandlers(
            options,
            store,
            host,
            workflows,
            node.access.rotation,
            node.served,
            node.collector.configuration_fault,
            _evacuation(node),
        ),
        JoinHandlers(store, host, workflows, node.publisher, node.served),
        KeyHandlers(
            store, host, node.files.corosync_key, node.tasks, node.publisher.current, node.workflow_running.is_set
        ),
        RoleHandlers(store),
        MembershipStatusHandlers(store, node.keys),
        VoteHandlers(node.witness, node.expected, node.publisher, node.quorum),
        LinkHandlers(options.name, store, node.board, node.links, node.link_history, node.link_changes),
        check_handlers(node),
    ]


def check_handlers(node: Services) -> CheckHandlers:
    options, store, board = node.options, node.local_store, node.board
    replies = partial(Replies, store, node.background)
    surveyor, watchdog = NodeSurveyor(options), node.availability.driver.watchdog
    surveys = Surveys(options.name, store, board, replies("A survey"), surveyor)
    collector = HostCollector(options, node.hypervisor, surveyor.resolve, watchdog, node.storages.all, HostFiles())
    host_checks = HostChecks(options, store, board, node.publisher, replies("A host check"), collector)
    return CheckHandlers(
        options=options,
        store=store,
        host=node.host,
        workflows=node.workflows,
        forwarding=node.forwarding,
        checks=Checks(partial(node.publisher.publish, "check"), node.background.run),
        surveys=surveys,
        host_checks=host_checks,
        node_check=NodeCheck(options, store, node.health, node.publisher, node.host, surveys, host_checks),
        verification=Verification(options, store, board, replies("A comparison"), surveyor, node.served, node.view),
    )


def _storage(node: Services) -> list[object]:
    rights, directory, guest_files = node.access.rights, node.access.directory, node.guests.files
    storages, volumes, backups, tasks = node.storages, node.volumes, node.backups, node.tasks
    disks, registries = node.guests.disks, Registries(node.uploads, volumes, node.proxy)
    return [
        StorageHandlers(storages, node.publisher, directory, rights),
        ScanHandlers(node.options, storages, volumes, directory.read),
        HostDiskHandlers(node.options, guest_files, directory, tasks, rights, node.local_store.nodes),
        PoolHandlers(directory, node.local_store, storages, rights),
        VolumeHandlers(storages, volumes, guest_files, disks, backups.archives, backups.records, tasks, rights),
        VolumeCopyHandlers(node.guests, node.forwarding.others),
        UploadHandlers(node.uploads, storages, volumes, node.forwarding, tasks),
        DownloadHandlers(node.options.name, node.downloads, registries, storages, tasks, rights),
        BackupHandlers(backups, storages, guest_files, directory, tasks, rights),
        _missing_disks(node),
        RepositoryHandlers(backups.repositories),
        JobHandlers(node.jobs, guest_files, rights),
        ReplicationHandlers(node.replication, node.local_store, guest_files, rights),
        AvailabilityHandlers(node.availability, node.cluster_log, rights),
    ]


def _guests(node: Services) -> list[object]:
    guests, rights, ha = node.guests, node.access.rights, node.availability.report
    files, containers, migration = guests.files, guests.containers, guests.migration
    catalog = TemplateCatalog(
        node.options.state_dir / "templates.json", files.read, node.downloads, node.storages, node.tasks
    )
    inventory = Inventory(files, node.jobs.files, ha.of_guest)
    return [
        GuestStatusHandlers(
            files,
            inventory,
            guests.usage,
            node.publisher,
            node.board,
            ha,
            node.access.directory,
            rights,
            guests.start_rule,
        ),
        ConfigHandlers(files, guests.tasks, guests.disks, guests.settings, containers.settings),
        ProvisioningHandlers(
            files=files,
            ids=node.guest_ids,
            foreign_ids=guests.admission.foreign_ids,
            vms=guests.provisioning,
            containers=containers.provisioning,
            storages=node.storages,
            forwarding=node.forwarding,
            shared_access=SharedAccess(
                node.peer_lines.open, lambda name: node.volumes.simulated(node.storages.one(name)) is not None
            ),
        ),
        DeviceHandlers(guests.power.devices, files, ApiStore(node.local_store), rights),
        TrashHandlers(guests.deleted, node.cluster_log),
        AdoptionHandlers(files, guests.adoption, containers.adoption, node.storages),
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
        BulkHibernation(files, guests.power, node.ha_files.manages, node.tasks, rights),
        DiskHandlers(files, guests.settings, guests.disk_moves, containers.volumes, guests.disks.ownership),
        SnapshotHandlers(files, guests.snapshots, containers.snapshots, guests.hypervisor, containers.power),
        ContainerHandlers(files, containers.host, containers.provisioning, catalog),
        FileSystemHandlers(files, guests.operations, containers.power, containers.volumes, guests.disks),
        catalog,
        AgentHandlers(guests.agent),
        InspectionHandlers(files, guests.tasks, guests.disks, guests.power, guests.hypervisor, node.storages),
        ConsoleHandlers(guests.consoles, node.keys, node.served),
        MigrationHandlers(
            files, migration.planning, migration.departure, migration.maintenance, migration.balance, node.forwarding
        ),
        PeerLineHandlers(
            guests.consoles,
            migration,
            node.peer_images,
            node.jobs,
            node.replication,
            node.network_test.responder,
            node.keys,
            rights,
            rollout=_rollout_member(node),
            shells=node.shells,
            updates=node.updates.local,
            evacuation=_evacuation(node).local,
            copies=CopyTarget(guests.disks, migration.transfers),
        ),
    ]
