"""The endpoints of `api_table.py`, with their parameters as options.

In the table, a parameter is `name`, `name:kind` or `name=choice|choice`, and `net#32` stands for net0 to net31. A path
that ends in `*` allows slashes in its last parameter.
"""

from __future__ import annotations

from functools import cache

from cluster.cli.api_table import ENDPOINTS
from cluster.cli.arguments import PASSWORDS, Parameter


def summary(endpoint: str) -> str:
    return _row(endpoint)[0]


def parameters(endpoint: str) -> dict[str, Parameter]:
    """By name, including those in the path. `endpoint` is a method and a path template."""
    return {each.name: each for word in _row(endpoint)[1].split() for each in _expanded(word)}


def options_at(method: str, path: str) -> list[Parameter]:
    """The options of the endpoint that serves `path`, if there is one."""
    segments = [f"{method} ", *filter(None, path.split("/"))]
    for endpoint in ENDPOINTS:
        if endpoint.startswith("/".join(segments[:2])) and _serves(endpoint, segments):
            return [each for name, each in parameters(endpoint).items() if f"{{{name}}}" not in endpoint]
    return []


def _serves(endpoint: str, segments: list[str]) -> bool:
    parts = endpoint.split("/")
    fits = len(parts) <= len(segments) if endpoint.endswith("*") else len(parts) == len(segments)
    return fits and all(part == given or part.startswith("{") for part, given in zip(parts, segments, strict=False))


def _row(endpoint: str) -> tuple[str, str]:
    return ENDPOINTS.get(endpoint) or ENDPOINTS[f"{endpoint}*"]


@cache
def _expanded(word: str) -> list[Parameter]:
    word, _, listed = word.partition("=")
    word, _, kind = word.partition(":")
    stem, _, count = word.partition("#")
    kind = "password" if stem in PASSWORDS else kind or "string"
    choices = tuple(listed.split("|")) if listed else ()
    names = [f"{stem}{index}" for index in range(int(count))] if count else [stem]
    return [Parameter(name, kind, "", choices=choices, derived=True) for name in names]
