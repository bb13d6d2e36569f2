"""Loads what all Ceph pages and dialogs are built from. It comes from the daemon's cache, not from Ceph."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.ceph.summary_types import LOCKED_OUT, OsdRow, ServiceRow, Summary
from cluster.control.ceph_operation_requests import OperationProgress
from cluster.errors import InvalidInput, NotFound
from cluster.model import ClusterState
from datacenter.api import internal_call
from datacenter.api.ceph.operations import OPERATION
from datacenter.sheets.actions import Guard
from datacenter.sheets.privileges import Privileges

Row = dict[str, Any]
SUMMARY, ON_NODE = "/cluster/ceph/summary", "/nodes/{node}/ceph"
ROOT_ONLY = Guard(lambda privs, row: privs.is_root, _("Only root@pam can do this."))


@dataclass(frozen=True, slots=True)
class State:
    summary: Summary
    operation: OperationProgress | None
    cluster: ClusterState
    privs: Privileges

    @classmethod
    async def load(cls, request: Any, cluster: ClusterState, storage: str = "") -> State:
        operation = await internal_call.ask(request, "GET", OPERATION)
        return cls(await load_summary(request, storage), operation, cluster, await Privileges.of(request))

    @property
    def is_managed(self) -> bool:
        """Any other cluster is only displayed."""
        return self.summary["is_deployed"] and not self.summary["storage"]

    @property
    def is_responding(self) -> bool:
        return self.summary["state"] not in ("none", "unknown")

    @property
    def is_locked_out(self) -> bool:
        return any(each["code"] == LOCKED_OUT for each in self.summary["checks"])

    @property
    def is_busy(self) -> bool:
        return self.operation is not None and self.operation["state"] not in ("done", "canceled")

    @property
    def is_deploying(self) -> bool:
        return self.operation is not None and self.is_busy and self.operation["kind"] == "deploy"

    @property
    def online(self) -> list[str]:
        return sorted(each.name for each in self.cluster.nodes if each.online)

    @property
    def members(self) -> list[str]:
        return sorted(self.hosts(running=True) | self.hosts(running=False))

    @property
    def via(self) -> dict[str, str]:
        """The node for calls about the whole cluster. The local one may not have Ceph installed."""
        local, online = self.cluster.local_node, self.online
        hosts = [each["host"] for each in self.summary["monitors"] if each["is_up"] and each["host"] in online]
        return {"node": hosts[0] if hosts and local not in hosts else local}

    def hosts(self, *, running: bool) -> set[str]:
        """The hosts that have a running daemon, or a stopped one."""
        found = self.summary
        daemons: list[ServiceRow | OsdRow] = [
            *found["monitors"],
            *found["managers"],
            *found["metadata_servers"],
            *found["osds"],
        ]
        return {each["host"] for each in daemons if each["host"] and each["is_up"] == running}

    def url(self, tab: str = "overview", **query: str) -> str:
        return tab_url(tab, storage=self.summary["storage"], **query)


def tab_url(tab: str, **query: str) -> str:
    path = reverse("ceph") if tab == "overview" else reverse("ceph-tab", args=[tab])
    return f"{path}?{urlencode({name: value for name, value in query.items() if value})}".removesuffix("?")


async def load_summary(request: Any, storage: str) -> Summary:
    """A storage that no longer exists selects the default cluster."""
    try:
        summary: Summary = await internal_call.ask(request, "GET", SUMMARY, {"storage": storage} if storage else {})
    except (NotFound, InvalidInput):
        summary = await internal_call.ask(request, "GET", SUMMARY)
    return summary


async def read(request: Any, state: State, path: str, **params: Any) -> Any:
    """A report that is not in the summary."""
    return codec.to_builtins(await internal_call.ask(request, "GET", f"{ON_NODE}/{path}", state.via | params))


def loaded(rows: Iterable[Row]) -> Callable[[Any], Awaitable[list[Row]]]:
    """`TableView.rows` for rows that are already known."""
    known = list(rows)

    async def source(_request: Any) -> list[Row]:
        return known

    return source
