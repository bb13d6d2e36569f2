"""Handlers and permission checks for users and their passwords."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from cluster.access import credentials, edits
from cluster.access.names import ROOT, realm_of, split_token
from cluster.access.user_cfg import User
from cluster.control import access_requests as requests
from cluster.control.access_requests import UserFacts, UserRow, UserShown, flag
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.confirmation import Confirmation
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.factor_handlers import factor_locks
from cluster.node.access.realms import RealmPasswords, put_hash
from cluster.node.access.rights import Rights
from cluster.node.access.second_factor import KEYS_MOVED
from cluster.node.access.sessions import SessionRegistry, delete_user
from cluster.node.access.token_handlers import token_info, token_rows
from cluster.node.access.user_checks import GROUPS, demand_manager, may_audit, may_manage, no_token, self_or_auditor
from cluster.node.dispatch import handles
from cluster.secret import given

TEXTS: Final = ("firstname", "lastname", "email", "comment", "keys")


def _may_add(rights: Rights, request: requests.UserAdd) -> None:
    rights.demand(request.user, f"/access/realm/{realm_of(request.userid)}", "Realm.AllocateUser")
    if not request.groups:
        rights.demand(request.user, GROUPS, "User.Modify")
    _may_assign(rights, request.user, request.groups)


def _may_change(rights: Rights, request: requests.UserChange) -> None:
    demand_manager(rights, request.user, request.userid)
    _may_assign(rights, request.user, request.groups or [])


def _may_assign(rights: Rights, caller: str, groups: list[str]) -> None:
    for path in (f"{GROUPS}/{group}" for group in groups):
        if not rights.may(caller, GROUPS, "User.Modify") or rights.is_denied(caller, path, path):
            rights.demand(caller, path, "User.Modify")


def _may_allocate(rights: Rights, request: requests.UserRemove | requests.PasswordChange) -> None:
    demand_manager(rights, request.user, request.userid)
    rights.demand(request.user, f"/access/realm/{realm_of(request.userid)}", "Realm.AllocateUser")


def _may_set_password(rights: Rights, request: requests.PasswordChange) -> None:
    no_token(rights, request)
    if request.user != request.userid:
        _may_allocate(rights, request)


@dataclass(frozen=True)
class UserHandlers:
    directory: Directory
    rights: Rights
    passwords: RealmPasswords
    sessions: SessionRegistry
    confirmation: Confirmation

    @handles(requests.UserList, require.active_user)
    async def list_users(self, request: requests.UserList) -> list[UserRow]:
        return [
            self._row(request.user, name, user, full=request.full)
            for name, user in sorted(self.directory.users().users.items())
            if request.enabled in (None, user.enabled)
            if name == split_token(request.user)[0] or may_audit(self.rights, request.user, name)
        ]

    @handles(requests.UserShow, self_or_auditor)
    async def get(self, request: requests.UserShow) -> UserShown:
        user = edits.user(self.directory.users(), request.userid)
        tokens = {name: token_info(token) for name, token in sorted(user.tokens.items())}
        facts = self._facts(request.user, request.userid, user)
        return {**facts, "groups": self.directory.users().groups_of(request.userid), "tokens": tokens}

    @handles(requests.UserAdd, _may_add)
    async def add(self, request: requests.UserAdd) -> None:
        if realm_of(request.userid) not in self.directory.realms():
            reason = Message("the realm does not exist")
            raise InvalidInput(Message("There is no such realm."), fields={"userid": reason})
        password = given(request.password)
        stored = await self.passwords.hashed(request.userid, password) if password else None
        user = User(request.enable, request.expire)
        for name in TEXTS:
            setattr(user, name, _text(request, name))

        def edit(draft: Draft) -> None:
            edits.add_user(draft.users, request.userid, user, request.groups)
            # An earlier user with this ID may have been deleted in an editor.
            credentials.delete_password(draft, request.userid)
            self.sessions.end_in(draft, request.userid)
            if stored is not None:
                put_hash(draft, request.userid, stored)

        await self.directory.change(edit, user=request.user)

    @handles(requests.UserChange, _may_change)
    async def change(self, request: requests.UserChange) -> None:
        if request.userid == ROOT and (request.enable is False or request.expire):
            raise Conflict(Message("{root} is always enabled and never expires.", root=ROOT))

        def edit(draft: Draft) -> None:
            user = edits.user(draft.users, request.userid)
            user.enabled = user.enabled if request.enable is None else request.enable
            user.expire_s = user.expire_s if request.expire is None else request.expire
            for name in TEXTS:
                if getattr(request, name) is not None:
                    text = _text(request, name)
                    setattr(user, name, f"{user.keys} {text}".strip() if request.append and name == "keys" else text)
            if request.enable is False:
                self.sessions.end_in(draft, request.userid)
            if request.groups is not None:
                edits.set_groups(draft.users, request.userid, request.groups, append=request.append)

        await self.directory.change(edit, user=request.user)

    @handles(requests.UserRemove, _may_allocate)
    async def remove(self, request: requests.UserRemove) -> None:
        await self.directory.change(lambda draft: delete_user(draft, self.sessions, request.userid), user=request.user)

    @handles(requests.PasswordChange, _may_set_password)
    async def set_password(self, request: requests.PasswordChange) -> None:
        edits.user(self.directory.users(), request.userid)
        await self.confirmation.of_account(request, request.confirmation_password)
        stored = await self.passwords.hashed(request.userid, request.password.reveal())

        def edit(draft: Draft) -> None:
            put_hash(draft, request.userid, stored)
            self.sessions.end_in(draft, request.userid)

        await self.directory.change(edit, user=request.user)

    def _row(self, caller: str, name: str, user: User, *, full: bool) -> UserRow:
        realm = self.directory.realms().get(realm_of(name))
        details: requests.UserDetails = {} if realm is None else {"realm-type": realm.kind}
        if full:
            details |= {"groups": ",".join(self.rights.groups_of(name)), "tokens": token_rows(user)}
        facts = self._facts(caller, name, user)
        return {"userid": name, **facts, **details, **factor_locks(self.directory.factors(), name)}

    def _facts(self, caller: str, name: str, user: User) -> UserFacts:
        facts: UserFacts = {"enable": flag(user.enabled), "expire": user.expire_s}
        for key in TEXTS:
            if text := getattr(user, key):
                facts[key] = text
        if user.keys.partition("!")[0] not in ("", KEYS_MOVED) and not may_manage(self.rights, caller, name):
            facts["keys"] = KEYS_MOVED  # legacy TOTP secrets
        return facts


def _text(request: requests.UserAdd | requests.UserChange, name: str) -> str:
    text: str = getattr(request, name)
    if len(text) > edits.TEXT_LENGTH_MAX:
        reason = Message("has more than {count} characters", count=edits.TEXT_LENGTH_MAX)
        raise InvalidInput(Message("The text is too long."), fields={name: reason})
    return text
