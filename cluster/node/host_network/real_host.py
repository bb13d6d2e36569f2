"""The network of the host that the daemon runs on."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import logging
from collections.abc import Callable, Iterator
from pathlib import Path

from msgspec.structs import replace

from cluster.deadline import time_limit
from cluster.errors import InvalidInput, QuireError, TaskFailed
from cluster.message import Message
from cluster.model import ClusterState
from cluster.netconfig import iproute, kernel, managers, routing, topology
from cluster.netconfig.direct.manager import Direct
from cluster.netconfig.trial import checks, files, steps
from cluster.netconfig.trial.journal import Edit, Journal
from cluster.netconfig.trial.probes import Responder
from cluster.netconfig.trial.transaction import Transaction
from cluster.network.host.model import Change, Interface
from cluster.node.guest_networks import iptables
from cluster.node.host_network.conversion import Conversion
from cluster.node.lifecycle import NodeService
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

log = logging.getLogger(__name__)


class RealHost(NodeService):
    """Implements `Host`. The other nodes are probed at `port`, where a refused connection is a response too."""

    def __init__(
        self, state_dir: Path, tasks: TaskRunner, cluster: Callable[[], ClusterState | None], port: int = 8006
    ) -> None:
        self._journal, self._tasks, self._cluster, self._port = Journal(state_dir), tasks, cluster, port
        self._conversion, self._applied = Conversion(self._journal), asyncio.Event()
        self._applying: Change | None = None
        self._confirmed = asyncio.Event()

    async def startup(self) -> None:
        """A failure does not keep the daemon from starting."""
        for step in (self._recover, Direct(self._journal.folder).restore, self._conversion.start):
            try:
                await step()
            except (QuireError, OSError) as error:
                log.error("Host network: %s", error)

    async def watch(self) -> None:
        from cluster.node.host_network.nic_pins import NicPins  # a simulated host does not need it

        async with asyncio.TaskGroup() as group:
            group.create_task(self._conversion.watch())
            group.create_task(NicPins(self._journal).watch(self._applied))

    async def manager(self) -> str:
        return (await managers.detect(await kernel.state(), self._journal.folder))[0].name

    async def layout(self) -> dict[str, Interface]:
        if self._applying is None:
            state = await kernel.state()
            _, layout = await managers.detect(state, self._journal.folder)
            if self._applying is None:
                return self._conversion.overlaid(layout, kernel.layout(state))
        return {name: replace(each, addresses_from="") for name, each in self._applying.after.items()}

    def created(self) -> frozenset[str]:
        return frozenset(self._journal.load().created | self._conversion.bridges.keys())

    async def check(self, change: Change) -> None:
        await self._planned(change, await kernel.state())

    async def apply(self, change: Change, task: TaskContext, confirm_s: int, on_waiting: Callable[[], None]) -> None:
        async def confirmation() -> None:
            if confirm_s:
                task.log(f"Confirm the change within {confirm_s} s, or it is rolled back.")
                on_waiting()
                try:
                    async with time_limit(confirm_s):
                        await self._confirmed.wait()
                except TimeoutError:
                    raise TaskFailed(Message("The change was not confirmed in time.")) from None

        for warning in await iptables.dropped_routes(change):
            task.warn(warning)
        state = await kernel.state()
        edit = await self._planned(change, state)
        responded = await checks.responding(state, self._nodes())
        expected = checks.expected(change, state, responded)
        edit = replace(edit, responded=tuple(responded), responds=expected.responders)
        self._applying, self._confirmed = change, asyncio.Event()
        try:
            await Transaction(self._journal, edit, task.upid, task.log).run(expected, confirmation, confirm_s)
            self._applied.set()
        finally:
            self._applying = None
            with contextlib.suppress(QuireError):  # logged at startup
                self._conversion.refresh()

    def confirm(self) -> None:
        self._confirmed.set()

    async def _planned(self, change: Change, state: kernel.State) -> Edit:
        await self._check_availability(change)
        if (deleting := self._conversion.files(change)) is not None:
            return Edit(Direct.name, change, *files.planned(deleting))
        manager, _ = await managers.detect(state, self._journal.folder)
        common = {} if isinstance(manager, Direct) else routing.files(change, state)
        return Edit(manager.name, change, *files.planned({**common, **await manager.files(change)}))

    async def _check_availability(self, change: Change) -> None:
        """Disarming is left to the administrator: it stops failover in the whole cluster, until it is armed again."""
        availability = cluster.availability if (cluster := self._cluster()) else None
        if availability is None or availability.state == "disarmed":
            return
        for node in self._nodes():
            with contextlib.suppress(QuireError):  # there is no route
                routes = await iproute.ip("route", "get", node.address)
                if names := {each.get("dev") for each in routes} & topology.affected(change):
                    break
        else:
            return
        raise InvalidInput(
            Message(
                "This change can interrupt cluster traffic on {name}, and HA would then fence a node. Disarm HA first "
                "(ha-manager crm-command disarm-ha freeze), and arm it again afterwards.",
                name=names.pop(),
            )
        )

    def _nodes(self) -> Iterator[Responder]:
        for node in cluster.nodes if (cluster := self._cluster()) else ():
            if not node.local and node.online is not False:
                for address in dict.fromkeys((*(link.address for link in node.links), node.address)):
                    with contextlib.suppress(ValueError):  # a host name
                        yield Responder(str(ipaddress.ip_address(address)), node.name, self._port)

    async def _recover(self) -> None:
        """End the trial of a previous daemon, and report what happened while no daemon ran."""
        if not self._journal.folder.exists():
            return
        async with self._journal.locked() as record:
            await steps.finish(self._journal, record, "The daemon stopped while the change was being tested.")
            for upid, status in record.outcomes.items():
                self._tasks.conclude(upid, [], status)
            if record.restored:
                self._report_restored(record.restored)
            self._journal.save(replace(record, outcomes={}, restored=""))

    def _report_restored(self, reason: str) -> None:
        async def report(task: TaskContext) -> None:
            task.log(f"The rejected files are in {self._journal.folder / 'rejected'}.")
            raise TaskFailed(
                Message(
                    "The network did not work after the reboot, so the previous configuration was restored. {reason}",
                    reason=reason,
                )
            )

        self._tasks.start("srvreload", "networking", "root@pam", report)
