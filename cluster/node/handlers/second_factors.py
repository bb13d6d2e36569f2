"""Requests about second factors: list, add, change, remove, unlock. Changes take the asker's own password."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.access import edits
from cluster.access.tfa import LISTED
from cluster.control import session_requests
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import InvalidInput
from cluster.node.access.directory import Draft
from cluster.node.access.needs import has_over

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    directory, rights = node.access.directory, node.access.rights

    async def listing(request: session_requests.FactorsList) -> Any:
        factors = directory.factors()
        return [
            {"userid": name, "entries": factors.described(name), **locks(factors.user(name))}
            for name in sorted(directory.users().users)
            if factors.user(name)
            if name == request.user or has_over(rights, request.user, name, "User.Modify", "Sys.Audit")
        ]

    async def of_user(request: session_requests.FactorsOf) -> Any:
        edits.user(directory.users(), request.userid)
        return directory.factors().described(request.userid)

    async def add(request: session_requests.FactorAdd) -> Any:
        edits.user(directory.users(), request.userid)
        await _confirm(request)
        return await directory.change(
            lambda draft: node.access.enrolment.add(draft.factors, request.userid, request), user=request.user
        )

    async def change(request: session_requests.FactorChange) -> Any:
        await _confirm(request)

        def edit(draft: Draft) -> None:
            kind, entry = draft.factors.find(request.userid, request.id)
            if kind not in LISTED:
                raise InvalidInput("This second factor stays as it is.", fields={"id": "can only be removed"})
            entry["description"] = entry.get("description") if request.description is None else request.description
            entry["enable"] = entry.get("enable", True) if request.enable is None else request.enable

        await directory.change(edit, user=request.user)

    async def remove(request: session_requests.FactorRemove) -> Any:
        await _confirm(request)
        await directory.change(lambda draft: draft.factors.remove(request.userid, request.id), user=request.user)

    async def unlock(request: session_requests.FactorsUnlock) -> Any:
        return int(await directory.change(lambda draft: draft.factors.unlock(request.userid), user=request.user))

    async def _confirm(
        request: session_requests.FactorAdd | session_requests.FactorChange | session_requests.FactorRemove,
    ) -> None:
        await node.access.confirmation.of_account(request, request.password, "password")

    return {
        session_requests.FactorsList: listing,
        session_requests.FactorsOf: of_user,
        session_requests.FactorAdd: add,
        session_requests.FactorChange: change,
        session_requests.FactorRemove: remove,
        session_requests.FactorsUnlock: unlock,
    }


def locks(entry: dict[str, Any]) -> dict[str, int]:
    """How a user's second factors are locked, as clients see it."""
    found = {"totp-locked": 1} if entry.get("totp-locked") else {}
    until = entry.get("tfa-locked-until")
    return {**found, "tfa-locked-until": int(until)} if until else found
