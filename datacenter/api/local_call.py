"""Run an endpoint inside the daemon, for a command such as `qm start`. The daemon has checked that root is calling."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from cluster import codec
from cluster.control.command_requests import ApiResult, CallApi
from cluster.control.guest_requests import ChangeGuest
from cluster.errors import InvalidInput, NotFound
from datacenter import gateway
from datacenter.api import forward, parameters
from datacenter.api.call import Call
from datacenter.api.endpoint import Listed, WithChanges
from datacenter.api.table import ENDPOINTS

_BY_NAME = {f"{each.method} {each.path}": each for each in ENDPOINTS}


async def local_call(socket: Path, request: CallApi) -> ApiResult:
    if (endpoint := _BY_NAME.get(request.endpoint)) is None:
        raise NotFound(f"The API has no endpoint {request.endpoint}.")
    try:
        given = msgspec.json.decode(request.body.reveal(), type=dict[str, Any])
    except msgspec.DecodeError:
        raise InvalidInput("The parameters must be valid UTF-8 text.") from None
    async with gateway.for_command(socket) as exchanges:
        if endpoint.path.startswith("/nodes/{node}"):
            given.setdefault("node", "localhost")
            if await forward.resolve(given) and endpoint.on_node:
                raise InvalidInput(f"Run this command on node {given['node']}.")
        result = await endpoint.handler(Call(request.user, ""), parameters.read(endpoint.parameters, given))
    changes = [response for sent, response in exchanges if isinstance(sent, ChangeGuest)]
    return {
        "data": codec.to_builtins(result.rows if isinstance(result, Listed | WithChanges) else result),
        "pending": [key for each in changes for key in each.get("pending", ())],
        "warnings": [text for each in changes for text in each.get("warnings", ())],
    }
