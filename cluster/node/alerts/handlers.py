"""Handlers and permission checks for alerts and their settings."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.alerts import settings
from cluster.control.alert_requests import AlertOverview, AlertRemove, Alerts, AlertSet, AlertTest, TestResult
from cluster.formats.sections import Section
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.alerts.watch import Alerting
from cluster.node.dispatch import handles
from cluster.node.store.permissions import Viewer

_modify = require.privilege("Sys.Modify", "/")


@dataclass(frozen=True)
class AlertHandlers:
    alerting: Alerting
    rights: Rights

    @handles(Alerts, require.privilege("Sys.Audit", "/"))
    async def overview(self, request: Alerts) -> AlertOverview:
        hidden = Viewer(self.rights, request.user).secrets(settings.PATH)
        return self.alerting.overview(hidden, lambda vmid: self.rights.may(request.user, f"/vms/{vmid}", "VM.Audit"))

    @handles(AlertSet, _modify)
    async def set(self, request: AlertSet) -> None:
        section = Section(request.type, request.id, dict(request.properties))
        secret = None if request.value is None else request.value.reveal()
        await self.alerting.put(section, secret, request.user)

    @handles(AlertRemove, _modify)
    async def remove(self, request: AlertRemove) -> None:
        await self.alerting.remove(request.type, request.id, request.user)

    @handles(AlertTest, _modify)
    async def test(self, request: AlertTest) -> TestResult:
        delivery = await self.alerting.test(request.type, request.id)
        return {"arrived": delivery.arrived, "answer": delivery.full_answer}
