"""The consequences of restoring a backup over its guest."""

from __future__ import annotations

from typing import Any

from cluster.control.preview_requests import Consequence, PreviewRestore
from datacenter import gateway
from datacenter.api import internal_call


async def check(request: Any, params: dict[str, Any]) -> list[Consequence]:
    if params.get("force") != "1" or not 0 < len(params["vmid"]) < 10:
        return []
    backup = {"node": params["node"], "volume": params.get("archive") or params.get("ostemplate", "")}
    text = await internal_call.ask(request, "GET", "/nodes/{node}/vzdump/extractconfig", backup)
    user = request.quire_user.username
    return await gateway.call(PreviewRestore(int(params["vmid"]), text, params.get("storage", ""), user))
