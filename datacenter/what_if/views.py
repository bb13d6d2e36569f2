"""The Failure Simulator page. It recalculates after every change of the form and never changes the cluster."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.views.decorators.http import require_GET

from cluster.errors import InvalidInput
from cluster.model import NodeState
from datacenter import gateway
from datacenter.api.permission import AUDIT
from datacenter.language.translation import translate
from datacenter.live.picture import Picture
from datacenter.membership.topology import supposed
from datacenter.pages import fragment, load_picture, needs, show
from datacenter.session.page import page
from datacenter.what_if import failover
from datacenter.what_if.scenario import GROUPS, Scenario, read


@require_GET
@page
@needs(AUDIT)
async def what_if_page(request: Any) -> HttpResponse:
    """The whole page or, for the form's own request, only the result and the URL of that scenario."""
    picture = await load_picture()
    scenario = read(request.GET, picture.cluster.nodes)
    context = {
        "scenario": scenario,
        "groups": GROUPS,
        "nodes": _nodes(picture, scenario),
        **await _result(request, picture, scenario),
    }
    if request.headers.get("HX-Target") != "supposed":
        return await show(request, "what_if/what_if.html", picture, holds_no_secret=True, **context)
    response = fragment(request, "what_if/_result.html", **context)
    query = scenario.query()
    response.headers["HX-Replace-Url"] = reverse("what-if") + (f"?{query}" if query else "")
    return response


async def _result(request: Any, picture: Picture, scenario: Scenario) -> dict[str, Any]:
    if not picture.cluster.in_cluster:
        return {}
    try:
        result = await gateway.call(scenario.request())
    except InvalidInput as error:
        reasons = (f"{name}: {translate(reason)}." for name, reason in error.fields.items())
        return {"problem": " ".join(reasons) or translate(error.message)}
    return {
        "result": result,
        "drawing": supposed(picture.cluster, result),
        "fates": await failover.fates(request, picture.cluster, result),
    }


def _nodes(picture: Picture, scenario: Scenario) -> list[tuple[NodeState, str]]:
    """Each with its partition in the scenario."""
    return [(node, scenario.group_of(node.name)) for node in sorted(picture.cluster.nodes, key=lambda one: one.node_id)]
