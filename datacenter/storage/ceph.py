"""The page Datacenter → Ceph: health, capacity, OSDs, pools and monitors of the cluster behind a storage."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.permission import AUDIT
from datacenter.pages import load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.sheets.context import etag_of

Row = dict[str, Any]
REPORTS = ("status", "osd", "pool", "mon")
HEALTH = {
    "HEALTH_OK": ("good", _("Healthy")),
    "HEALTH_WARN": ("warning", _("Warning")),
    "HEALTH_ERR": ("bad", _("Error")),
}


@require_GET
@page
@needs(AUDIT)
async def ceph_page(request: Any) -> HttpResponse:
    """`?storage=` selects the cluster. Responds with 204 if the page is already up to date."""
    states = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"}))
    states = [each for each in states if each["plugintype"] in ("rbd", "cephfs")]
    names = sorted({each["storage"] for each in states})
    chosen = request.GET.get("storage") if request.GET.get("storage") in names else next(iter(names), "")
    context = await _cluster(request, [each for each in states if each["storage"] == chosen]) if chosen else {}
    if request.GET.get("mark") == (etag := etag_of([names, context])):
        return HttpResponse(status=204)
    return await show(
        request, "storage/ceph.html", await load_snapshot(), names=names, chosen=chosen, etag=etag, **context
    )


async def _cluster(request: Any, states: list[Row]) -> Row:
    """Through a node that reaches the storage."""
    state = next((each for each in states if each["status"] == "available"), None)
    if state is None:
        return {"problem": states[0].get("reason", "")}
    place = {"node": state["node"], "storage": state["storage"]}
    calls = (internal_call.ask(request, "GET", f"/nodes/{{node}}/ceph/{name}", place) for name in REPORTS)
    results = await asyncio.gather(*calls, return_exceptions=True)
    for error in (each for each in results if isinstance(each, BaseException)):
        if not isinstance(error, QuireError):
            raise error
        return {"problem": error.message}
    status, tree, pools, monitors = codec.to_builtins(results)
    osds, pgmap = sorted(_osds(tree["root"]), key=lambda osd: int(osd["id"])), status["pgmap"]
    level, label = HEALTH.get(status["health"]["status"], HEALTH["HEALTH_WARN"])
    checks = status["health"].get("checks", {}).values()
    return {
        "level": level,
        "label": label,
        "checks": [
            (HEALTH[each["severity"]][0], each["summary"]["message"]) for each in checks if not each.get("muted")
        ],
        "used": pgmap["bytes_used"],
        "total": pgmap["bytes_total"],
        "share": pgmap["bytes_used"] / pgmap["bytes_total"] if pgmap["bytes_total"] else None,
        "osds": osds,
        "osds_up": sum(each.get("status") == "up" for each in osds),
        "pools": pools,
        "monitors": monitors,
        "in_quorum": sum(each["quorum"] for each in monitors),
    }


def _osds(branch: Row) -> Iterator[Row]:
    if branch["leaf"]:
        yield {**branch, "share": branch["percent_used"] / 100 if "percent_used" in branch else None}
    for child in branch.get("children", ()):
        yield from _osds(child)
