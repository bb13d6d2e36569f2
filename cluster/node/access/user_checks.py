"""Permission checks for requests that act on a user account. Each raises Forbidden or Unauthenticated."""

from __future__ import annotations

from typing import Protocol

from cluster.access.names import ROOT, split_token
from cluster.errors import Forbidden
from cluster.message import Message
from cluster.node.access.require import ForUser
from cluster.node.access.rights import Rights

GROUPS = "/access/groups"


class ForAccount(ForUser, Protocol):
    userid: str


def no_token(rights: Rights, request: ForUser) -> None:
    """For actions with which an API token could escalate its privileges."""
    rights.demand_active(request.user)
    if "!" in request.user:
        raise Forbidden(Message("This action is not available to API tokens; sign in as a user."))


def self_or_manager(rights: Rights, request: ForAccount) -> None:
    if not _is_self(rights, request):
        demand_manager(rights, request.user, request.userid)


def self_or_auditor(rights: Rights, request: ForAccount) -> None:
    if not _is_self(rights, request) and not may_audit(rights, request.user, request.userid):
        raise _forbidden("User.Modify|Sys.Audit")


def demand_manager(rights: Rights, caller: str, user: str) -> None:
    if user == ROOT and caller != ROOT:
        raise Forbidden(Message("Only {root} can manage the account {root}.", root=ROOT))
    if not may_manage(rights, caller, user):
        raise _forbidden("User.Modify")


def may_manage(rights: Rights, caller: str, user: str) -> bool:
    return (user != ROOT or caller == ROOT) and _holds_over(rights, caller, user, "User.Modify")


def may_audit(rights: Rights, caller: str, user: str) -> bool:
    return _holds_over(rights, caller, user, "User.Modify", "Sys.Audit")


def _holds_over(rights: Rights, caller: str, user: str, *privileges: str) -> bool:
    """Any one of the privileges, on all groups or on one of the user's groups."""
    paths = [GROUPS, *(f"{GROUPS}/{group}" for group in rights.groups_of(user))]
    return any(rights.may(caller, path, privilege) for path in paths for privilege in privileges)


def _is_self(rights: Rights, request: ForAccount) -> bool:
    rights.demand_active(request.user)
    return split_token(request.user)[0] == request.userid


def _forbidden(names: str) -> Forbidden:
    return Forbidden(Message("Permission check failed ({path}, {names})", path=GROUPS, names=names))
