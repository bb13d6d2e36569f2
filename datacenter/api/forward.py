"""A request about another node, carried there: any node is the front door to all.

The way is the daemon's (`cluster/node/forwarding.py`); here it is decided what goes along: the path and the parameters
as they came, and of the headers only those that say who asks. The other node checks all of it itself.
"""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

import msgspec
from django.http import HttpRequest, HttpResponse

from cluster.control.node_requests import ForwardCall, LocateNode
from cluster.errors import PeerError, QuireError
from cluster.secret import Secret
from datacenter import gateway
from datacenter.access.middleware import CSRF_HEADER
from datacenter.access.tickets import COOKIE
from datacenter.api import envelope, parameters
from datacenter.api.endpoint import Endpoint

HOPS_HEADER = "PVEDisableProxy"
TIMEOUT_S = 35.0
OPTIONAL_TIMEOUT_S = 4.0  # just above the daemon's deadline


async def resolve(in_path: dict[str, str]) -> bool:
    """Whether `node` in the path is another one than this; `localhost` is replaced by its name. Raises NotFound."""
    if (own := gateway.stamp().node) and in_path["node"] in (own, "localhost"):
        in_path["node"] = own
        return False
    found = await gateway.call(LocateNode(in_path["node"]))
    in_path["node"] = found["name"]
    return not found["local"]


async def try_node(request: HttpRequest, form: str, endpoint: Endpoint, in_path: dict[str, str]) -> HttpResponse | None:
    """The other node's response, or None unless it succeeds promptly."""
    try:
        response = await to_node(request, form, endpoint, in_path, optional=True)
    except QuireError:
        return None
    # In the extjs format, a failure has the status 200.
    is_success = response.status_code == 200 and (form != "extjs" or _is_extjs_success(response.content))
    return response if is_success else None


def _is_extjs_success(body: bytes) -> bool:
    try:
        return bool(msgspec.json.decode(body, type=dict[str, Any]).get("success"))
    except msgspec.DecodeError:
        return False


async def to_node(
    request: HttpRequest, form: str, endpoint: Endpoint, in_path: dict[str, str], *, optional: bool = False
) -> HttpResponse:
    """What the other node answers, as it came. Raises QuireError where it cannot be asked."""
    if request.headers.get(HOPS_HEADER):
        raise PeerError(f"node '{in_path['node']}' is not where another node took it to be")
    body = b"" if endpoint.method in ("GET", "DELETE") else parameters.body_of(request)
    answer = await gateway.call(
        ForwardCall(
            node=in_path["node"],
            http_method=endpoint.method,
            target=_target(request, form, endpoint, in_path),
            credentials=credentials(request),
            content_type=(request.content_type or "") if body else "",
            body=body,
            optional=optional,
        ),
        timeout_s=OPTIONAL_TIMEOUT_S if optional else TIMEOUT_S,
    )
    return envelope.carried(answer, endpoint.secret)


def _target(request: HttpRequest, form: str, endpoint: Endpoint, in_path: dict[str, str]) -> str:
    """Written anew from the endpoint's own path, so that nothing odd in what came goes on."""
    steps = (in_path[step[1:-1]] if step.startswith("{") else step for step in endpoint.path.split("/"))
    query = quote(request.META.get("QUERY_STRING", ""), safe="%&=+;:@/?!$'()*,-._~")
    return form + "/".join(quote(step, safe="") for step in steps) + (f"?{query}" if query else "")


def credentials(request: Any) -> dict[str, Secret]:
    """As a program would send them: a browser's cookie has a name of its own."""
    found: dict[str, Any] = {name: request.headers.get(name) for name in ("Authorization", CSRF_HEADER)}
    user = request.quire_user
    if user is not None and not user.is_token:
        found = {"Cookie": f"{COOKIE}={quote(user.ticket.reveal(), safe='')}", CSRF_HEADER: found[CSRF_HEADER]}
    return {name: Secret(value) for name, value in found.items() if value}
