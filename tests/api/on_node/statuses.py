"""Runs a table of API calls against their expected statuses and error texts."""

from typing import Any

from tests.api.on_node.conftest import RealNode
from tests.security.populated import ROOT


async def mismatches(site: RealNode, *rows: tuple[str, str, dict[str, Any], int, str]) -> list[str]:
    """Each row is a method, a path, parameters, the status, and a part of the response."""
    found = []
    for method, path, values, status, text in rows:
        response = await site.call(ROOT, method, path, values)
        if response.status_code != status or text not in response.text:
            found.append(f"{method} {path} {values}: {response.status_code} {response.text}")
    return found
