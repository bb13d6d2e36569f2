"""Template tags for chart panels and sparklines."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from typing import Any

from django import template
from django.urls import reverse
from django.utils.html import format_html
from django.utils.translation import gettext

from cluster.model import ClusterState, NodeState
from datacenter.charts import catalog, rows, sparklines

register = template.Library()
PANEL = "charts/_panel.html"


@register.inclusion_tag(PANEL)
def node_charts(node: NodeState) -> dict[str, Any]:
    panel = _panel("node", catalog.NODE, f"/api2/json/nodes/{node.name}/rrddata")
    return panel | {"topic": f"node-sample/{node.name}"}


@register.inclusion_tag(PANEL)
def guest_charts(node: str, kind: str, vmid: int) -> dict[str, Any]:
    """`kind` is qemu or lxc."""
    return _panel("guest", catalog.GUEST, f"/api2/json/nodes/{node}/{kind}/{vmid}/rrddata")


@register.inclusion_tag(PANEL)
def storage_charts(node: str, storage: str) -> dict[str, Any]:
    panel = _panel("storage", catalog.STORAGE, f"/api2/json/nodes/{node}/storage/{storage}/rrddata")
    return panel | {"title": gettext("History")}


@register.inclusion_tag(PANEL)
def cluster_charts() -> dict[str, Any]:
    return _panel("cluster", catalog.CLUSTER, reverse("summary-history"))


def _panel(subject: str, charts: Sequence[catalog.Chart], source: str) -> dict[str, Any]:
    return {"subject": subject, "charts": charts, "source": source, "timeframes": catalog.TIMEFRAMES}


@register.simple_tag
def chart_sample(subject: NodeState | ClusterState) -> str:
    """The newest row as JSON; empty for an offline node."""
    row = rows.newest(subject) if isinstance(subject, NodeState) else rows.newest_total(subject.nodes, time.time())
    return json.dumps(row, separators=(",", ":")) if row else ""


@register.simple_tag
def curve(values: Sequence[int | None]) -> str:
    """A sparkline of percentages."""
    shown = sparklines.trimmed(values)
    return format_html(
        '<svg class="curve" viewBox="0 -8 {} 116" preserveAspectRatio="none" role="img" aria-label="{}">'
        '<path d="{}"/></svg>',
        max(1, len(shown) - 1),
        sparklines.description(shown),
        sparklines.path(shown),
    )
