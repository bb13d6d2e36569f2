"""Finds the endpoint for a method and a path, in time that depends only on the path's length."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from datacenter.api.endpoint import Endpoint

PARAMETER = "{"


@dataclass(slots=True)
class _Step:
    """A path segment. `endpoints` end here, each with its position in the table."""

    next: dict[str, _Step] = field(default_factory=dict)
    endpoints: list[tuple[int, Endpoint]] = field(default_factory=list)


class Routes:
    def __init__(self, endpoints: Iterable[Endpoint]) -> None:
        self._root = _Step()
        for position, endpoint in enumerate(endpoints):
            step = self._root
            for part in filter(None, endpoint.path.split("/")):
                step = step.next.setdefault(PARAMETER if part.startswith("{") else part, _Step())
            step.endpoints.append((position, endpoint))

    def matching(self, segments: list[str]) -> list[Endpoint]:
        """The endpoints of every method that have this path, in the order of the table."""
        return [endpoint for _position, endpoint in sorted(_below(self._root, segments))]


def _below(step: _Step, segments: list[str]) -> Iterator[tuple[int, Endpoint]]:
    if not segments:
        yield from step.endpoints
        return
    yield from (each for each in step.endpoints if each[1].deep)
    for part in {segments[0], PARAMETER}:
        if part in step.next:
            yield from _below(step.next[part], segments[1:])
