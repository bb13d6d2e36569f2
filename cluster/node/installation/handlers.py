"""Handlers for this node's first boot."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import installation_requests as requests
from cluster.control.responses import TaskStarted
from cluster.node.access import require
from cluster.node.certificates.served import ServedCertificate
from cluster.node.dispatch import handles
from cluster.node.installation.first_boot import FirstBoot
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class FirstBootHandlers:
    options: Options
    store: LocalStore
    served: ServedCertificate
    first_boot: FirstBoot

    @handles(requests.StartFirstBoot, require.root)
    async def start(self, request: requests.StartFirstBoot) -> TaskStarted:
        return {"upid": self.first_boot.start(request.settings, request.user)}

    @handles(requests.FirstBootState, require.root)
    async def state(self, request: requests.FirstBootState) -> requests.ConsoleState:
        host = f"[{self.options.address}]" if ":" in self.options.address else self.options.address
        url = f"https://{host}:{self.options.port}/"
        state = requests.ConsoleState(url=url, fingerprint=self.served.fingerprint, status="", detail="")
        if (outcome := self.first_boot.outcome()) is None:
            return {**state, "status": "in progress" if self.first_boot.running else ""}
        document = self.store.document()
        detail = f"This node is in the cluster {document.cluster_name}." if document else "This node is standalone."
        detail = " ".join([detail, *self.first_boot.remaining.instructions()])
        if outcome.failure:
            return {**state, "status": "failed", "detail": f"{outcome.failure} {detail}"}
        warnings = ' See the warnings of the task "First boot".' if outcome.warnings else ""
        return {**state, "status": "completed", "detail": detail + warnings}
