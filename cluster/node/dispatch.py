"""Routes each request on the control socket to its handler, behind the permission check that the handler declares."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, Protocol, TypeVar

from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.node.access.rights import Rights
from cluster.node.waiting_clients import client_waiting

Q_co = TypeVar("Q_co", covariant=True)
R_co = TypeVar("R_co", covariant=True)
Q = TypeVar("Q")
R = TypeVar("R")
S = TypeVar("S")


class _Typed(Protocol[Q_co, R_co]):
    """Lets mypy infer both a request's own type and its response type."""

    def _types(self) -> tuple[Q_co, R_co]: ...


@dataclass(frozen=True)
class Route:
    kind: type[Request]
    check: Callable[[Rights, Any], None]


def handles(
    kind: type[_Typed[Q, R]], check: Callable[[Rights, Q], None]
) -> Callable[[Callable[[S, Q], Awaitable[R]]], Callable[[S, Q], Awaitable[R]]]:
    """Marks a method as the handler of `kind`. `check` runs first, and raises Forbidden or Unauthenticated."""

    def mark(method: Callable[[S, Q], Awaitable[R]]) -> Callable[[S, Q], Awaitable[R]]:
        assert issubclass(kind, Request)
        method.__dict__["route"] = Route(kind, check)
        return method

    return mark


def routes(handlers: type) -> Iterator[tuple[str, Route]]:
    """The handler methods of a class, by name."""
    return ((name, method.route) for name, method in vars(handlers).items() if hasattr(method, "route"))


def table(
    subjects: Iterable[object], rights: Rights, intercept: Callable[[type[Request], Handler], Handler]
) -> dict[type[Request], Handler]:
    """`intercept` may wrap a handler. It runs after the permission check."""

    def guarded(route: Route, handler: Handler) -> Handler:
        async def handle(request: Request) -> Any:
            route.check(rights, request)
            with client_waiting():
                return await handler(request)

        return handle

    return {
        route.kind: guarded(route, intercept(route.kind, getattr(subject, name)))
        for subject in subjects
        for name, route in routes(type(subject))
    }
