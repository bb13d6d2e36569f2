"""The handlers of events, alerts and the failure simulator."""

from __future__ import annotations

from cluster.node.alerts.handlers import AlertHandlers
from cluster.node.events.handlers import EventHandlers
from cluster.node.what_if.handlers import WhatIfHandlers
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    return [EventHandlers(node.timeline), AlertHandlers(node.alerting), WhatIfHandlers(node.local_store.document)]
