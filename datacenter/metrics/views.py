"""/metrics, for Prometheus: with an API token whose user may see the cluster, or without one from the node itself.

What is told is asked of the daemon's memory, as a page is; nothing is measured for it. The figures are `families.py`.
"""

from __future__ import annotations

import ipaddress
from typing import Any
from urllib.parse import urlsplit

from django.http import HttpResponse

from cluster.control.ceph_status_requests import CephFigures
from cluster.control.node_requests import NodeCounts
from cluster.control.status_requests import EVERY_GUEST
from cluster.errors import Forbidden, QuireError, Unauthenticated
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, require
from datacenter.pages import load_snapshot

# What a proxy says of whom it asks for: such a request is not the node's own, wherever it comes from.
FORWARDED = ("Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-IP", "Via")


async def metrics(request: Any) -> HttpResponse:
    # Not before somebody scrapes this node.
    from prometheus_client.exposition import CONTENT_TYPE_PLAIN_0_0_4, generate_latest

    from datacenter.metrics.families import Exposition

    if request.method != "GET":
        return HttpResponse(status=405, headers={"Allow": "GET"})
    try:
        await _let_in(request)
        counts, ceph = await gateway.call(NodeCounts()), await gateway.call(CephFigures())
        text = generate_latest(Exposition(await load_snapshot(states_of=EVERY_GUEST), counts, ceph))
    except QuireError as error:
        return _refusal(error)
    return HttpResponse(text, content_type=CONTENT_TYPE_PLAIN_0_0_4)


async def _let_in(request: Any) -> None:
    """Raises Unauthenticated, Forbidden, and what the daemon's silence raises."""
    if request.quire_problem is not None:
        raise request.quire_problem
    if request.quire_user is not None:
        await require(Call.of(request), AUDIT)
    elif "Authorization" in request.headers:
        raise Unauthenticated("This API token is not known, or has expired.")
    elif not is_from_the_node_itself(request):
        raise Unauthenticated("Reading metrics from another host takes an API token with Sys.Audit on /.")


def is_from_the_node_itself(request: Any) -> bool:
    """It comes from loopback or from the very address it goes to, and asks for the node by that address. A proxy on the
    node passes on the name that its own clients ask for, or says that it is one."""
    if any(name in request.headers for name in FORWARDED):
        return False
    try:
        client, own = (ipaddress.ip_address(request.META[name]) for name in ("REMOTE_ADDR", "SERVER_NAME"))
        asked = ipaddress.ip_address(urlsplit(f"//{request.get_host()}").hostname or "")
    except (KeyError, ValueError):
        return False
    return asked == own and (client == own or client.is_loopback)


def _refusal(error: QuireError) -> HttpResponse:
    """One line of text: a scraper shows it beside its target."""
    headers = {"WWW-Authenticate": "PVEAPIToken"} if isinstance(error, Unauthenticated) else {}
    sentence = error.message if isinstance(error, Unauthenticated | Forbidden) else f"No metrics: {error.message}"
    return HttpResponse(f"{sentence}\n", content_type="text/plain", status=error.http_status, headers=headers)
