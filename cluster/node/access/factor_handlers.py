"""Handlers and permission checks for two-factor authentication. Changes require the caller's password."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access import edits
from cluster.access.tfa import LISTED, SecondFactors
from cluster.control import session_requests as requests
from cluster.control.access_requests import FactorLocks, Flag, flag
from cluster.errors import InvalidInput
from cluster.node.access import require
from cluster.node.access.confirmation import Confirmation
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.enrolment import Enrolment
from cluster.node.access.rights import Rights
from cluster.node.access.user_checks import (
    ForAccount,
    demand_manager,
    may_audit,
    no_token,
    self_or_auditor,
    self_or_manager,
)
from cluster.node.dispatch import handles


def _may_change(rights: Rights, request: ForAccount) -> None:
    no_token(rights, request)
    self_or_manager(rights, request)


def _may_unlock(rights: Rights, request: ForAccount) -> None:
    rights.demand_active(request.user)
    if request.user != request.userid:
        demand_manager(rights, request.user, request.userid)


@dataclass(frozen=True)
class FactorHandlers:
    directory: Directory
    rights: Rights
    enrolment: Enrolment
    confirmation: Confirmation

    @handles(requests.FactorsList, require.active_user)
    async def list_all(self, request: requests.FactorsList) -> list[requests.FactorsRow]:
        factors = self.directory.factors()
        return [
            {"userid": name, "entries": factor_rows(factors, name), **factor_locks(factors, name)}
            for name in sorted(self.directory.users().users)
            if factors.user(name) and (name == request.user or may_audit(self.rights, request.user, name))
        ]

    @handles(requests.FactorsOf, self_or_auditor)
    async def list_for_user(self, request: requests.FactorsOf) -> list[requests.FactorRow]:
        edits.user(self.directory.users(), request.userid)
        return factor_rows(self.directory.factors(), request.userid)

    @handles(requests.FactorAdd, _may_change)
    async def add(self, request: requests.FactorAdd) -> requests.FactorMade:
        edits.user(self.directory.users(), request.userid)
        await self.confirmation.of_account(request, request.password, "password")
        return await self.directory.change(lambda draft: self.enrolment.add(draft.factors, request), user=request.user)

    @handles(requests.FactorChange, _may_change)
    async def change(self, request: requests.FactorChange) -> None:
        await self.confirmation.of_account(request, request.password, "password")

        def edit(draft: Draft) -> None:
            kind, entry = draft.factors.find(request.userid, request.id)
            if kind not in LISTED:
                raise InvalidInput("This second factor cannot be changed.", fields={"id": "can only be removed"})
            entry["description"] = entry.get("description") if request.description is None else request.description
            entry["enable"] = entry.get("enable", True) if request.enable is None else request.enable

        await self.directory.change(edit, user=request.user)

    @handles(requests.FactorRemove, _may_change)
    async def remove(self, request: requests.FactorRemove) -> None:
        await self.confirmation.of_account(request, request.password, "password")
        await self.directory.change(lambda draft: draft.factors.remove(request.userid, request.id), user=request.user)

    @handles(requests.FactorsUnlock, _may_unlock)
    async def unlock(self, request: requests.FactorsUnlock) -> Flag:
        return flag(await self.directory.change(lambda draft: draft.factors.unlock(request.userid), user=request.user))


def factor_locks(factors: SecondFactors, user: str) -> FactorLocks:
    locks: FactorLocks = {"totp-locked": 1} if factors.user(user).get("totp-locked") else {}
    if until := factors.user(user).get("tfa-locked-until"):
        locks["tfa-locked-until"] = int(until)
    return locks


def factor_rows(factors: SecondFactors, user: str) -> list[requests.FactorRow]:
    """The user's second factors, without their secrets."""
    return [
        requests.FactorRow(
            id=str(entry.get("id", "")),
            type=kind,
            description=str(entry.get("description") or ""),
            created=int(entry.get("created") or 0),
            enable=bool(entry.get("enable", True)),
        )
        for kind, entry in factors.entries(user)
    ]
