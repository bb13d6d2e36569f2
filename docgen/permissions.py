"""The privileges, the built-in roles, and the permission that each API endpoint requires."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.access.privileges import BUILT_IN, PRIVILEGES
from datacenter.api.endpoint import Endpoint
from datacenter.api.matrix import roles
from datacenter.api.permission import PUBLIC, SIGNED_IN, Who, in_words
from datacenter.api.table import ENDPOINTS
from docgen.tables import code_list, escape, table


def lines() -> Iterator[str]:
    yield "## Built-in roles"
    yield from table(("Role", "Privileges"), ((role, _privileges(held)) for role, held in BUILT_IN.items()))
    yield "\n## Privileges"
    yield from table(("Privilege", "Built-in roles"), ((f"`{each}`", _holders(each)) for each in sorted(PRIVILEGES)))
    yield "\n## Endpoints"
    rows = (
        (f"`{each.method} {each.path}`", required_permission(each), ", ".join(roles(each.permission)))
        for each in sorted_endpoints()
    )
    yield from table(("Endpoint", "Required permission", "Built-in roles"), rows)


def sorted_endpoints() -> list[Endpoint]:
    return sorted(ENDPOINTS, key=lambda each: (each.path.split("/"), each.method))


def required_permission(endpoint: Endpoint) -> str:
    if isinstance(endpoint.permission, Who):
        return {PUBLIC: "None (public)", SIGNED_IN: "Any signed-in user"}.get(endpoint.permission, "*root@pam*")
    return escape(in_words(endpoint.permission))


def _privileges(held: frozenset[str]) -> str:
    return "All" if held == PRIVILEGES else code_list(sorted(held)) or "None"


def _holders(privilege: str) -> str:
    return ", ".join(role for role, held in BUILT_IN.items() if privilege in held)
