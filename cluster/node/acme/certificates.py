"""Orders this node's certificate, and renews it when a third of its lifetime is left, at most 30 days."""

from __future__ import annotations

import asyncio
import time
from datetime import UTC, datetime
from functools import partial
from typing import Any

from cluster.access.names import ROOT
from cluster.acme import domains, plugins
from cluster.alerts.condition import Condition
from cluster.control.host_requests import Certificate
from cluster.deadline import wait_for_event
from cluster.errors import Busy, Conflict, InvalidInput, NoQuorum, QuireError
from cluster.message import Message, clipped, joined
from cluster.node.acme import files
from cluster.node.acme.calls import AuthorityCalls
from cluster.node.certificates import custom
from cluster.node.certificates.listing import list_certificates
from cluster.node.guests.tasks import Task
from cluster.node.host import node_config
from cluster.node.lifecycle import NodeService
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import Remove

RENEW_BEFORE_S, CHECK_S, ORDER_S = 30 * 86400, 600.0, 1800.0
RETRY_S = 4 * 3600.0  # certificate authorities limit failed validations


def renewal_time_s(certificate: Certificate) -> float:
    return certificate["notafter"] - min((certificate["notafter"] - certificate["notbefore"]) / 3, RENEW_BEFORE_S)


class AcmeCertificates(NodeService):
    def __init__(self, node: str, store: LocalStore, tasks: TaskRunner) -> None:
        self._node, self._store, self._tasks = node, store, tasks
        self.authority = AuthorityCalls(ProxyOption(lambda path: store.tree.read(path)))
        self._ordering, self._changed = asyncio.Lock(), asyncio.Event()
        self._inputs: tuple[bytes | None, ...] = ()
        self._failure, self._retry_s = "", 0.0
        store.committed.connect(lambda _changes, _whole: self._committed())
        store.phase_changed.connect(self._changed.set)

    def installed(self) -> Certificate | None:
        rows = list_certificates(self._store.tree, self._node)
        return next((each for each in rows if each["filename"] == "pveproxy-ssl.pem"), None)

    def order(self, task_type: str, user: str) -> str:
        """Returns a UPID. The installed certificate stays until the new one has passed its checks."""
        account, wanted = self._settings()
        if not wanted:
            raise Conflict(Message("{name} has no ACME domain. Add one first.", name=self._node))
        if not self._store.replica.writable:
            raise NoQuorum(Message("The cluster has no quorum."))
        self._check_idle()
        challenges = {each.name: self._challenge(each) for each in wanted}
        work = partial(self._order, files.read_account(self._store.tree, account), challenges)
        return self._tasks.start(task_type, "", user, work)

    def revoke(self, certificate: Certificate, user: str) -> str:
        self._check_idle()
        account = files.read_account(self._store.tree, self._settings()[0])

        async def work(task: Task) -> None:
            async with self._ordering:
                await self.authority.call(task, account, "revoke", certificate=certificate["pem"])
                if self.installed() == certificate:
                    paths = custom.certificate_paths(self._node)
                    await ApiStore(self._store).propose([Remove(each, missing_ok=True) for each in paths], user)

        return self._tasks.start("acmerevoke", "", user, work)

    def conditions(self) -> tuple[Condition, ...]:
        if not self._failure:
            return ()
        sentence = Message("The certificate of {name} was not renewed. {reason}", name=self._node, reason=self._failure)
        return (Condition(f"renewal-failed/{self._node}", "renewal-failed", self._node, clipped(sentence, 400)),)

    async def watch(self) -> None:
        while True:
            self._changed.clear()
            try:
                if self._store.is_open and self._store.replica.writable and not self._ordering.locked():
                    await self._renew_if_due()
            except QuireError as error:
                self._failure = error.message
            await wait_for_event(self._changed, CHECK_S)

    async def _renew_if_due(self) -> None:
        certificate = self.installed()
        is_due = certificate is not None and time.time() >= renewal_time_s(certificate)
        # A certificate for other names was uploaded, and is not ours to replace.
        if not (certificate and is_due and any(each.name in certificate["san"] for each in self._settings()[1])):
            self._failure = ""
        elif time.monotonic() >= self._retry_s:
            self._retry_s = time.monotonic() + RETRY_S
            ended = await self._tasks.wait(self.order("acmerenew", ROOT), 2 * ORDER_S + plugins.DELAY_S_MAX)
            self._failure = ended.status if ended.failed else ""

    def _committed(self) -> None:
        paths = (custom.certificate_paths(self._node)[0], node_config.path_of(self._node), plugins.PATH)
        if (inputs := tuple(map(self._store.tree.read, paths))) != self._inputs:
            if inputs[1:] != self._inputs[1:]:
                self._retry_s = 0.0  # the cause of a failure may be fixed
            self._inputs = inputs
            self._changed.set()

    async def _order(self, account: dict[str, Any], challenges: dict[str, dict[str, Any]], task: Task) -> None:
        async with self._ordering:
            task.log(f"Ordering a certificate for {', '.join(challenges)} from {account['directory']}")
            timeout_s = ORDER_S + max(each["delay_s"] for each in challenges.values())
            pems = await self.authority.call(task, account, "order", timeout_s, domains=challenges)
            chain, key = (each.encode() for each in pems)
            custom.check(chain, key, datetime.now(UTC))
            written = dict(zip(custom.certificate_paths(self._node), (chain, key), strict=True))
            await ApiStore(self._store).propose(writes(written), task.user)
            task.log("The certificate is installed, and is used for new connections.")
        self._changed.set()

    def _check_idle(self) -> None:
        if self._ordering.locked():
            raise Busy(Message("Another certificate task is running on this node."))

    def _settings(self) -> tuple[str, list[domains.Domain]]:
        try:
            return domains.read(node_config.read(self._store.tree, self._node).values)
        except InvalidInput as error:
            raise _misconfigured(node_config.path_of(self._node), error) from None

    def _challenge(self, domain: domains.Domain) -> dict[str, Any]:
        name = domain.plugin
        if (plugin := plugins.read(self._store.tree.read(plugins.PATH) or b"").get(name)) is None:
            raise Conflict(Message("ACME plugin {name} does not exist.", name=name))
        if plugin.is_on("disable") or self._node not in (plugin.listed("nodes") or [self._node]):
            raise Conflict(Message("ACME plugin {name} is not enabled on this node.", name=name))
        try:
            return {
                "api": plugins.api_of(plugin),
                "variables": {} if plugin.kind == domains.STANDALONE else plugins.variables(plugin),
                "alias": domain.alias,
                "delay_s": plugins.delay_s(plugin),
            }
        except InvalidInput as error:
            raise _misconfigured(name, error) from None


def _misconfigured(place: str, error: InvalidInput) -> Conflict:
    return Conflict(joined([place, *next(iter(error.fields.items()))], ": "))
