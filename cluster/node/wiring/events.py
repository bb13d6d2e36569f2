"""The handlers of events, alerts and the failure simulator."""

from __future__ import annotations

from cluster.node.alerts.handlers import AlertHandlers
from cluster.node.events.handlers import EventHandlers
from cluster.node.parts import Parts
from cluster.node.what_if.handlers import WhatIfHandlers


def handlers(node: Parts) -> list[object]:
    return [EventHandlers(node.timeline), AlertHandlers(node.alerting), WhatIfHandlers(node.local_store.document)]
