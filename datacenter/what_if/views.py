"""The Failure Simulator page. It recalculates after every change of the form and never changes the cluster."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.views.decorators.http import require_GET
from msgspec.structs import replace

from cluster.errors import InvalidInput
from cluster.model import NodeState
from datacenter import gateway
from datacenter.api.permission import AUDIT
from datacenter.language.translation import translate
from datacenter.live.snapshot import Snapshot
from datacenter.membership.topology import supposed
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.what_if import failover
from datacenter.what_if.scenario import GROUPS, Scenario, read


@require_GET
@page
@needs(AUDIT)
async def what_if_page(request: Any) -> HttpResponse:
    """The whole page or, for the form's own request, only the result and the URL of that scenario."""
    snapshot = await load_snapshot()
    scenario = read(request.GET, snapshot.cluster.nodes)
    context = {
        "scenario": scenario,
        "groups": GROUPS,
        "nodes": _nodes(snapshot, scenario),
        **await _result(request, snapshot, scenario),
    }
    if request.headers.get("HX-Target") != "supposed":
        return await show(request, "what_if/what_if.html", snapshot, holds_no_secret=True, **context)
    response = fragment(request, "what_if/_result.html", **context)
    query = scenario.query()
    response.headers["HX-Replace-Url"] = reverse("what-if") + (f"?{query}" if query else "")
    return response


async def _result(request: Any, snapshot: Snapshot, scenario: Scenario) -> dict[str, Any]:
    if not snapshot.cluster.in_cluster:
        return {}
    try:
        result = await gateway.call(replace(scenario.request(), user=request.quire_user.username))
    except InvalidInput as error:
        reasons = (f"{name}: {translate(reason)}." for name, reason in error.fields.items())
        return {"problem": " ".join(reasons) or translate(error.message)}
    return {
        "result": result,
        "drawing": supposed(snapshot.cluster, result),
        "fates": await failover.fates(request, snapshot.cluster, result),
    }


def _nodes(snapshot: Snapshot, scenario: Scenario) -> list[tuple[NodeState, str]]:
    """Each with its partition in the scenario."""
    return [
        (node, scenario.group_of(node.name)) for node in sorted(snapshot.cluster.nodes, key=lambda one: one.node_id)
    ]
