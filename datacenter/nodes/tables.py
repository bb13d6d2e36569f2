"""What the tables on a node's pages share. A node that does not respond gives empty tables and a note."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.sheets.actions import Guard
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges


def node_of(request: Any) -> str:
    return str(request.resolver_match.kwargs["name"])


async def read(request: Any, path: str, given: Values | None = None) -> Any:
    """GET below /nodes/{node}/, once per request. None after an error, which `notes` then reports."""
    results = vars(request).setdefault("node_results", {})
    if path not in results:
        parameters = {"node": node_of(request), **(given or {})}
        try:
            results[path] = codec.to_builtins(
                await internal_call.ask(request, "GET", f"/nodes/{{node}}/{path}", parameters)
            )
        except QuireError as error:
            results[path] = None
            vars(request).setdefault("node_errors", []).append(error.message)
    return results[path]


async def notes(request: Any, _privs: Privileges) -> list[str]:
    return list(dict.fromkeys(vars(request).pop("node_errors", ())))


def holds(*privileges: str) -> Callable[[Privileges, Values], bool]:
    """On the row's node."""
    return lambda privs, row: all(privs.holds(each, f"/nodes/{row['node']}") for each in privileges)


MODIFY_NODE = Guard(holds("Sys.Modify"), _("Requires Sys.Modify on this node."))
