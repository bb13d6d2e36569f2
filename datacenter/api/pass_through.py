"""Endpoints that hand their parameters on: the daemon is asked for whoever calls, and what it answers is the answer.

Parameters and request have their fields' names in common; a text where the request wants a list is a list with commas.
"""

from __future__ import annotations

import contextlib
import re
from typing import Any

import msgspec

from cluster.control.request import Request
from cluster.errors import NotFound
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Handler, Parameters

SEPARATORS = re.compile(r"[,; ]+")
OF_CALLER = ("user", "address", "origin", "in_browser")


def asks(kind: type[Request], timeout_s: float | None = None, /, **fixed: str) -> Handler:
    fields = {field.name: field.type for field in msgspec.structs.fields(kind)}
    if "in_browser" in fields:
        timeout_s = gateway.PASSWORD_TIMEOUT_S  # a password check is delayed after failed attempts

    async def handler(call: Call, asked: Parameters) -> Any:
        given = {name: value for name, value in msgspec.structs.asdict(asked).items() if value is not None}
        if "node" not in fields:
            given.pop("node", None)  # it only selects the node that handles the call
        for name, value in given.items():
            if isinstance(value, str) and "list" in str(fields[name]):
                given[name] = listed(value)
        caller = {name: getattr(call, name) for name in OF_CALLER if name in fields}
        return await gateway.call(kind(**given, **caller, **fixed), timeout_s)

    return handler


def deletes(kind: type[Request], /, **fixed: str) -> Handler:
    """Like `asks`, for an object whose deletion also succeeds if it does not exist."""
    send = asks(kind, **fixed)

    async def handler(call: Call, params: Parameters) -> None:
        with contextlib.suppress(NotFound):
            await send(call, params)

    return handler


def listed(text: str) -> list[str]:
    return [each for each in SEPARATORS.split(text) if each]
