"""Constructs the handlers for membership, links and checks."""

from __future__ import annotations

from functools import partial

from cluster.node.checks.handlers import CheckHandlers
from cluster.node.checks.host_checks import HostChecks
from cluster.node.checks.host_facts import HostCollector, HostFiles
from cluster.node.checks.node_check import NodeCheck
from cluster.node.checks.runner import Checks
from cluster.node.checks.surveyor import NodeSurveyor
from cluster.node.checks.surveys import Surveys
from cluster.node.checks.verification import Verification
from cluster.node.links.handlers import LinkHandlers
from cluster.node.membership.handlers import MembershipHandlers
from cluster.node.membership.join_handlers import JoinHandlers
from cluster.node.membership.status_handlers import MembershipStatusHandlers
from cluster.node.membership.vote_handlers import VoteHandlers
from cluster.node.status.replies import Replies
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    options, store, host, workflows = node.options, node.local_store, node.host, node.workflows
    return [
        MembershipHandlers(
            options, store, host, workflows, node.access.rotation, node.served, node.collector.configuration_fault
        ),
        JoinHandlers(store, host, workflows, node.publisher),
        MembershipStatusHandlers(store, node.keys),
        VoteHandlers(node.witness, node.expected, node.publisher),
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
