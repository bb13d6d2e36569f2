"""Constructs the handlers that a node needs from its start. The others are in `on_demand/`."""

from __future__ import annotations

from functools import partial

from cluster.node.access.root_session_handlers import RootSessionHandlers
from cluster.node.access.session_handlers import SessionHandlers
from cluster.node.access.sign_in_handlers import SignInHandlers
from cluster.node.alerts.handlers import AlertHandlers
from cluster.node.backup.missing_disk_handlers import MissingDiskHandlers
from cluster.node.ceph.summary_handlers import CephSummaryHandlers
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
from cluster.node.evacuation.ceph import CephRetirement
from cluster.node.evacuation.local import LocalEvacuation
from cluster.node.evacuation.service import Evacuation
from cluster.node.events.handlers import EventHandlers
from cluster.node.installation.answer_handlers import AnswerFileHandlers
from cluster.node.installation.handlers import FirstBootHandlers
from cluster.node.links.handlers import LinkHandlers
from cluster.node.membership.handlers import MembershipHandlers
from cluster.node.membership.join_handlers import JoinHandlers
from cluster.node.membership.role_handlers import RoleHandlers
from cluster.node.membership.status_handlers import MembershipStatusHandlers
from cluster.node.membership.vote_handlers import VoteHandlers
from cluster.node.metrics.handlers import MetricsHandlers
from cluster.node.peer_handlers import PeerHandlers
from cluster.node.status.handlers import StatusHandlers
from cluster.node.status.replies import Replies
from cluster.node.store.conflict_handlers import ConflictHandlers
from cluster.node.store.editor import Editor
from cluster.node.store.exchange_handlers import ExchangeHandlers
from cluster.node.store.handlers import StoreHandlers
from cluster.node.store.history_handlers import HistoryHandlers
from cluster.node.store.restorer import Restorer
from cluster.node.tasks.handlers import TaskHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    subjects = (_status, _events, _access, _membership)
    return [handlers for subject in subjects for handlers in subject(node)]


def _status(node: Services) -> list[object]:
    options, store = node.options, node.local_store
    editor = Editor(store, node.check, node.host.activate_configuration)
    restorer = Restorer(store, editor, node.publisher, node.guests.watcher, node.access.sessions)
    return [
        StoreHandlers(store, editor, node.health, node.access.rights),
        HistoryHandlers(store, restorer, node.access.rights),
        ConflictHandlers(store, restorer),
        ExchangeHandlers(options, store, node.host, node.workflows),
        StatusHandlers(
            options, store, node.publisher, node.refresh, node.task_board, node.cluster_log, node.status_keys
        ),
        TaskHandlers(options.name, node.tasks, node.task_board, node.shutdown, node.access.rights),
        MetricsHandlers(node.archive, node.forwarding, store, node.health.scrubbing, node.task_counts),
        node.metrics_export,
        CephSummaryHandlers(node.ceph_loader),
        PeerHandlers(node.forwarding, node.keys, store, node.timeline),
    ]


def _events(node: Services) -> list[object]:
    return [
        EventHandlers(node.timeline, node.cluster_log, node.access.rights),
        AlertHandlers(node.alerting, node.access.rights),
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
        CertificateHandlers(name, node.local_store, node.served),
    ]


def evacuation(node: Services) -> Evacuation:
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


def _membership(node: Services) -> list[object]:
    options, store, host, workflows = node.options, node.local_store, node.host, node.workflows
    joins = JoinHandlers(store, host, workflows, node.publisher, node.served)
    return [
        MembershipHandlers(
            options,
            store,
            host,
            workflows,
            node.access.rotation,
            node.served,
            node.collector.configuration_fault,
            evacuation(node),
            CephRetirement(node.ceph_loader, node.tasks),
        ),
        joins,
        AnswerFileHandlers(store, host, workflows, joins, node.host_recorder),
        FirstBootHandlers(options, store, node.served, node.first_boot),
        KeyHandlers(
            store, host, node.files.corosync_key, node.tasks, node.publisher.current, node.workflow_running.is_set
        ),
        RoleHandlers(store),
        MembershipStatusHandlers(store, node.keys, node.removed.readmission),
        VoteHandlers(node.witness, node.expected, node.publisher, node.quorum),
        LinkHandlers(
            options.name, store, node.board, node.links, node.link_history, node.link_changes, node.link_repair
        ),
        check_handlers(node),
        _missing_disks(node),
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
