"""Handlers for preflight checks, host checks and the comparison of all nodes."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from cluster import codec
from cluster.control import check_requests as requests
from cluster.control.check_requests import CheckResult, CheckStarted
from cluster.corosync import names
from cluster.errors import Conflict, InvalidInput
from cluster.health.findings import Finding
from cluster.health.survey import SurveyResult
from cluster.membership.host import Host
from cluster.membership.join.preflight import Joiner, Report, check_create, check_join
from cluster.membership.preflight.surveyor import NONCE_BYTES
from cluster.membership.workflow.clock import SystemClock
from cluster.message import Message
from cluster.node.access import require
from cluster.node.checks.host_checks import HostChecks
from cluster.node.checks.node_check import NodeCheck
from cluster.node.checks.runner import Checks
from cluster.node.checks.surveys import Surveys
from cluster.node.checks.verification import Verification, rows
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.workflows import Workflows
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class CheckHandlers:
    options: Options
    store: LocalStore
    host: Host
    workflows: Workflows
    forwarding: Forwarding
    checks: Checks
    surveys: Surveys
    host_checks: HostChecks
    node_check: NodeCheck
    verification: Verification

    @handles(requests.CheckNode, require.no_user)
    async def check_node(self, request: requests.CheckNode) -> list[CheckResult]:
        return _results(await self.node_check.run())

    @handles(requests.CheckHost, require.no_user)
    async def check_host(self, request: requests.CheckHost) -> list[CheckResult]:
        return _results(await self.host_checks.of_node(self.forwarding.locate(request.node)))

    @handles(requests.CheckCreate, require.root)
    async def before_create(self, request: requests.CheckCreate) -> CheckStarted:
        links = self.workflows.checked_create_links(request.links)
        return {"id": self.checks.start("create", partial(check_create, self.host, self.surveys.surveyor, links))}

    @handles(requests.CheckJoin, require.root)
    async def before_join(self, request: requests.CheckJoin) -> CheckStarted:
        plan, peers = self.workflows.checked_join(request), self.workflows.peer
        work = partial(check_join, self.host, self.surveys.surveyor, self.options.port, plan, peers, SystemClock())
        return {"id": self.checks.start("join", work)}

    @handles(requests.CheckMembers, require.audit)
    async def compare_members(self, request: requests.CheckMembers) -> CheckStarted:
        async def work(report: Report) -> None:
            def responded(name: str) -> None:
                report([Finding("answer", "ok", Message("{name} responded.", name=name), node=name)])

            _, findings = await self.verification.verify(responded)
            report(findings or [Finding("alike", "ok", Message("All nodes are consistent."))])

        cluster_document(self.store)
        return {"id": self.checks.start("verify", work)}

    @handles(requests.CheckState, require.audit)
    async def progress(self, request: requests.CheckState) -> requests.CheckProgress:
        return await self.checks.state(request.id, request.after, request.wait_s)

    @handles(requests.VerifyCluster, require.no_user)
    async def verify(self, request: requests.VerifyCluster) -> requests.VerificationResult:
        responses, findings = await self.verification.verify()
        return {"nodes": rows(self.store.document(), responses), "findings": findings}

    @handles(requests.RemoveLeftovers, require.root)
    async def remove_leftovers(self, request: requests.RemoveLeftovers) -> requests.LeftoversRemoved:
        if self.store.document() is not None or self.workflows.busy or (await self.host.engine_status()).running:
            raise Conflict(Message("These files are in use: this node is in a cluster, or corosync is running."))
        files = await self.surveys.surveyor.leftovers()
        return {"backup": await self.surveys.surveyor.set_leftovers_aside(), "files": list(files)}

    @handles(requests.MembersPreflight, require.root)
    async def survey(self, request: requests.MembersPreflight) -> SurveyResult:
        return await self.surveys.ask(self._joiner(request))

    @handles(requests.TokenPreflight, require.no_user)
    async def survey_with_token(self, request: requests.TokenPreflight) -> SurveyResult:
        cluster_document(self.store)
        await self.workflows.tokens.check(request.token.reveal(), request.cluster, request.time)
        return await self.surveys.ask(self._joiner(request))

    def _joiner(self, request: requests.MembersPreflight | requests.TokenPreflight) -> Joiner:
        """Accepts only link addresses and the cluster's own web port, so that members are no port scanner."""
        loopback, port = self.options.engine != "corosync", self.options.port
        links = {link.number: link.address for link in names.links(request.links, allow_loopback=loopback)}
        address = names.link_address(request.address, "address", allow_loopback=loopback)
        if request.port != port:
            message = f"The cluster's nodes use port {port}, but this node uses port {request.port}."
            raise InvalidInput(message, fields={"port": message})
        return Joiner(names.node_name(request.node), links, address, port, _nonce(request.nonce))


def _results(findings: Sequence[Finding]) -> list[CheckResult]:
    """Dicts, because only host findings have a `command`."""
    results: list[CheckResult] = codec.to_builtins(findings)
    return results


def _nonce(text: str) -> bytes:
    with suppress(ValueError):
        if len(nonce := bytes.fromhex(text)) == NONCE_BYTES:
            return nonce
    raise InvalidInput("The nonce is invalid.", fields={"nonce": f"Must be {NONCE_BYTES} bytes in hexadecimal."})
