"""The task of an apply: waits until every online node has applied the config, and logs each node's result."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection

from cluster.deadline import time_limit
from cluster.errors import TaskFailed
from cluster.health.releases import is_before
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.network.sdn.model import Sdn
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guests.tasks import Task

FIRST_RELEASE = "0.3.0"  # with SDN
WAIT_S, POLL_S = 60.0, 0.05  # Terraform waits 100 s for the task
ERRORS_SHOWN = 3


def older_nodes(state: ClusterState | None) -> list[str]:
    """The nodes whose release has no SDN."""
    return [node.name for node in (state.nodes if state else ()) if is_before(node.version, FIRST_RELEASE)]


class Rollout:
    def __init__(self, reports: VnetReports, state: Callable[[], ClusterState | None], wait_s: float = WAIT_S) -> None:
        self._reports, self._state, self._wait_s = reports, state, wait_s

    async def follow(self, task: Task, sdn: Sdn, invalid: Collection[str]) -> None:
        """Raises TaskFailed if a node reports an error, or does not report in time.

        The errors of the `invalid` VNets are only warnings, or they would fail every apply."""
        with contextlib.suppress(TimeoutError):
            async with time_limit(self._wait_s):
                while self._awaited(sdn.version):  # noqa: ASYNC110 - reports, membership and releases all end it
                    await asyncio.sleep(POLL_S)
        errors: list[str] = []
        for node, is_online in sorted(self._reports.nodes().items()):
            if node in older_nodes(self._state()):
                task.warn(Message("{node} runs a release without SDN. Upgrade it to use VNets there.", node=node))
            elif not is_online:
                task.warn(Message("{node} is offline. It applies the SDN config when it returns.", node=node))
            else:
                errors += self._log_result(task, node, sdn, invalid)
        if errors:
            raise TaskFailed(joined(errors[:ERRORS_SHOWN]))

    def _awaited(self, version: int) -> list[str]:
        reports, older = self._reports.all(), older_nodes(self._state())
        online = [node for node, is_online in self._reports.nodes().items() if is_online and node not in older]
        return [node for node in online if node not in reports or reports[node].version < version]

    def _log_result(self, task: Task, node: str, sdn: Sdn, invalid: Collection[str]) -> list[str]:
        """Returns the errors. The report may be about a later version, which then includes this one."""
        errors: list[str] = []
        if node in self._awaited(sdn.version):
            errors.append(
                Message("{node} did not apply the SDN config within {seconds} s.", node=node, seconds=int(self._wait_s))
            )
        states = () if errors else self._reports.all()[node].vnets
        for each in states:
            line = Message(
                "{node}: VNet {vnet}: {reason}", node=node, vnet=each.name, reason=each.reason or each.status
            )
            if each.status == "error" and each.name not in invalid:
                errors.append(line)
            elif each.reason:
                task.warn(line)
        for error in errors:
            task.log(f"ERROR: {error}")
        if not errors:
            available = ", ".join(each.name for each in states if each.status == "available")
            task.log(f"{node}: applied version {sdn.version}; VNets: {available or 'none'}")
        return errors
