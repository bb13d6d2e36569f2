"""Pages ask the API here, without a request of their own: one description, one check, one handler for both.

What a page sends is read by the endpoint's own parameters and refused in its own words; the caller's rights are looked
at as they would be over HTTPS. A request about another node is carried there with the browser's own ticket.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any
from urllib.parse import quote, urlencode

from cluster import codec
from cluster.control.node_requests import ForwardCall
from cluster.errors import InvalidInput, PeerError, QuireError
from cluster.message import Message, joined
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api import envelope, forward, parameters
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, WithChanges
from datacenter.api.permission import require
from datacenter.api.table import ENDPOINTS
from datacenter.tasks import receipts

NODES_AT_ONCE = 8


@cache
def endpoint(method: str, path: str) -> Endpoint:
    """By its own path, with the names of parameters in it."""
    return next(each for each in ENDPOINTS if (each.method, each.path) == (method, path))


async def ask(request: Any, method: str, path: str, given: Mapping[str, Any] | None = None) -> Any:
    """What the endpoint answers to whoever sent `request`; a list without its length. Raises QuireError."""
    result = await _call(request, method, path, dict(given or {}))
    if method != "GET":
        receipts.note(request, result)
    return result


async def _call(request: Any, method: str, path: str, given: dict[str, Any]) -> Any:
    found = endpoint(method, path)
    in_path = {step[1:-1]: str(given.get(step[1:-1], "")) for step in path.split("/") if step.startswith("{")}
    elsewhere = await forward.resolve(in_path) if path.startswith("/nodes/{node}") else False
    call = Call.of(request)
    await require(call, found.permission.at(in_path))
    if elsewhere and found.on_node:
        return await _from_node(request, found, in_path, given)
    if found.node_parameter in given and await forward.resolve(named := {"node": given[found.node_parameter]}):
        return await _from_node(request, found, named, given)
    answer = await found.handler(call, parameters.read(found.parameters, {**given, **in_path}))
    return answer.rows if isinstance(answer, Listed | WithChanges) else answer


async def ask_nodes(
    request: Any,
    path: str,
    given: Mapping[str, Any] | None = None,
    on_error: Callable[[str], None] = lambda message: None,
) -> list[dict[str, Any]]:
    """The row or rows of every node that answers this caller, each with its `node`."""
    turn = asyncio.Semaphore(NODES_AT_ONCE)

    async def of(node: str) -> list[dict[str, Any]]:
        try:
            async with turn:
                rows = await ask(request, "GET", path, {**(given or {}), "node": node})
        except QuireError as error:
            on_error(joined((node, error.message), ": "))
            return []
        return [{**row, "node": node} for row in codec.to_builtins(rows if isinstance(rows, list) else [rows])]

    nodes = sorted(each["node"] for each in await ask(request, "GET", "/cluster/resources", {"type": "node"}))
    return [row for rows in await asyncio.gather(*map(of, nodes)) for row in rows]


async def _from_node(request: Any, found: Endpoint, in_path: dict[str, str], given: dict[str, Any]) -> Any:
    """Raises InvalidInput or PeerError with what the other node says."""
    steps = (in_path[step[1:-1]] if step.startswith("{") else step for step in found.path.split("/"))
    more = urlencode({name: value for name, value in given.items() if name not in in_path})
    query, body = (more, "") if found.method in ("GET", "DELETE") else ("", more)  # passwords stand in no address
    asked = ForwardCall(
        node=in_path["node"],
        http_method=found.method,
        target="json" + "/".join(quote(step, safe="") for step in steps) + (f"?{query}" if query else ""),
        credentials=forward.credentials(request) | {envelope.MESSAGES_HEADER: Secret("1")},
        content_type="application/x-www-form-urlencoded",
        body=body.encode(),
    )
    answer = await gateway.call(asked, timeout_s=forward.TIMEOUT_S)
    node = in_path["node"]
    try:
        response = codec.unpack_json(answer["body"])
        if answer["status"] == 400 and response.get("errors"):
            raise InvalidInput(parameters.HEADLINE, fields=response["errors"])
        if answer["status"] != 200:
            reason = str(response.get("message") or answer["reason"])
            reason = reason if isinstance(reason, Message) else reason.strip()
            raise PeerError(Message("{node} reported: {reason}", node=node, reason=reason))
        return response["data"]
    except (ValueError, KeyError, AttributeError):
        raise PeerError(Message("{node} sent an invalid API response.", node=node)) from None
