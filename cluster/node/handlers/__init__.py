"""Handlers that have not moved to their subject's package yet."""

from __future__ import annotations

import importlib
import pkgutil
from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.node.access import needs

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def table(node: Parts) -> dict[type[Request], Handler]:
    found: dict[type[Request], Handler] = {}
    for each in pkgutil.iter_modules(__path__):
        module = importlib.import_module(f"{__name__}.{each.name}")
        for part in ("handlers", "lines", "streams"):
            for kind, handler in getattr(module, part, lambda _: {})(node).items():
                found[kind] = _guarded(node, node.availability.protected.before(kind, handler))
    return found


def _guarded(node: Parts, handler: Handler) -> Handler:
    async def guarded(request: Any) -> Any:
        needs.check(node.access.rights, request)
        result = handler(request)
        return result if hasattr(result, "__anext__") else await result

    return guarded
