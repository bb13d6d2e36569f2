"""Handlers and permission checks for alerts and their settings."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.alerts import edits, settings
from cluster.control.alert_requests import AlertOverview, AlertRemove, Alerts, AlertSet, AlertTest, TestResult
from cluster.errors import NotFound
from cluster.formats.sections import Section
from cluster.message import Message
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
        await self.alerting.put(lambda read: edits.completed(read, section, secret), request.user)

    @handles(AlertRemove, _modify)
    async def remove(self, request: AlertRemove) -> None:
        await self.alerting.write(lambda read: edits.removed(read, request.type, request.id), request.user)

    @handles(AlertTest, _modify)
    async def test(self, request: AlertTest) -> TestResult:
        target = self.alerting.settings.find(request.type, request.id)
        if target is None or target.kind not in settings.TARGETS:
            raise NotFound(Message("There is no such target."))
        delivery = await self.alerting.test(target)
        return {"arrived": delivery.arrived, "answer": delivery.full_answer}
