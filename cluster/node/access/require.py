"""Permission checks that handlers of several subjects use. Each raises Forbidden or Unauthenticated."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from cluster.errors import Forbidden
from cluster.message import Message
from cluster.node.access.rights import Rights


class ForUser(Protocol):
    user: str


class ForNode(ForUser, Protocol):
    node: str


class ForGuest(ForUser, Protocol):
    vmid: int


class ForGuests(ForUser, Protocol):
    vmids: list[int]


class ForStorage(ForUser, Protocol):
    storage: str


def no_user(rights: Rights, request: object) -> None:
    """For a request that names no user: the site filters the response by its own table of endpoints, another node
    brings its own proof, and the command line runs as root."""


def root(rights: Rights, request: ForUser) -> None:
    rights.demand_root(request.user)


def active_user(rights: Rights, request: ForUser) -> None:
    """Any enabled user or token. The handler checks or filters the rest."""
    rights.demand_active(request.user)


def audit(rights: Rights, request: ForUser) -> None:
    rights.demand_active(request.user)
    rights.demand(request.user, "/", "Sys.Audit")


def privilege(name: str, path: str) -> Callable[[Rights, ForUser], None]:
    return lambda rights, request: rights.demand(request.user, path, name)


def on_node(name: str) -> Callable[[Rights, ForNode], None]:
    return lambda rights, request: rights.demand(request.user, f"/nodes/{request.node}", name)


def on_guest(*privileges: str) -> Callable[[Rights, ForGuest], None]:
    """Any one of the privileges is enough."""
    return lambda rights, request: rights.demand(request.user, f"/vms/{request.vmid}", *privileges, one_is_enough=True)


def on_guests(name: str) -> Callable[[Rights, ForGuests], None]:
    """On every listed guest. Without a list, on at least one: the action then skips the others."""

    def check(rights: Rights, request: ForGuests) -> None:
        rights.demand_active(request.user)
        if name not in rights.capabilities(request.user)["vms"]:
            raise Forbidden(Message("Permission check failed (/vms, {name})", name=name))
        for guest_id in request.vmids:
            rights.demand(request.user, f"/vms/{guest_id}", name)

    return check


def on_storage(name: str) -> Callable[[Rights, ForStorage], None]:
    return lambda rights, request: rights.demand(request.user, f"/storage/{request.storage}", name)
