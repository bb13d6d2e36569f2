"""/nodes/{node}/apt/repositories."""

from __future__ import annotations

from cluster.control.apt_requests import AptSources, ListAptSources
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import OfNode
from datacenter.api.pass_through import asks
from datacenter.api.permission import NODE_AUDIT

ENDPOINTS = (
    Endpoint(
        "GET",
        "/nodes/{node}/apt/repositories",
        "List the node's apt repositories. Logins in their URLs are masked.",
        asks(ListAptSources),
        NODE_AUDIT,
        OfNode,
        AptSources,
        on_node=True,
    ),
)
