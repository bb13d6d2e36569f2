"""Handlers and permission checks for API tokens. A secret is returned only when it is generated."""

from __future__ import annotations

import uuid
from dataclasses import dataclass

from cluster.access import edits
from cluster.access.names import split_token
from cluster.access.user_cfg import Token, User
from cluster.control import access_requests as requests
from cluster.control.access_requests import TokenInfo, TokenRow, flag
from cluster.errors import Forbidden, InvalidInput
from cluster.node.access import require, secret_hashes
from cluster.node.access.confirmation import Confirmation
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights
from cluster.node.access.tokens import Tokens
from cluster.node.access.user_checks import ForAccount, self_or_manager
from cluster.node.dispatch import handles


def _may_change(rights: Rights, request: ForAccount) -> None:
    """A privilege-separated token could otherwise create one with all of its user's privileges."""
    if rights.is_separated(request.user) and split_token(request.user)[0] == request.userid:
        raise Forbidden("An API token with privilege separation cannot manage its own user's API tokens.")
    self_or_manager(rights, request)


@dataclass(frozen=True)
class TokenHandlers:
    directory: Directory
    tokens: Tokens
    confirmation: Confirmation

    @handles(requests.CheckToken, require.no_user)
    async def check(self, request: requests.CheckToken) -> requests.Identity:
        return {"username": self.tokens.check(request.token.reveal())}

    @handles(requests.TokenList, self_or_manager)
    async def list_tokens(self, request: requests.TokenList) -> list[TokenRow]:
        return token_rows(edits.user(self.directory.users(), request.userid))

    @handles(requests.TokenShow, self_or_manager)
    async def get(self, request: requests.TokenShow) -> TokenInfo:
        return token_info(edits.token(self.directory.users(), request.userid, request.tokenid))

    @handles(requests.TokenAdd, _may_change)
    async def add(self, request: requests.TokenAdd) -> requests.TokenMade:
        await self.confirmation.in_browser(request, request.confirmation_password)
        secret, full_id = str(uuid.uuid4()), f"{request.userid}!{request.tokenid}"
        token = Token(request.expire, request.privsep, request.comment)

        def edit(draft: Draft) -> None:
            edits.add_token(draft.users, request.userid, request.tokenid, token)
            draft.tokens.of[full_id] = secret_hashes.of_token(secret)

        await self.directory.change(edit, user=request.user)
        return {"full-tokenid": full_id, "info": token_info(token), "value": secret}

    @handles(requests.TokenChange, _may_change)
    async def change(self, request: requests.TokenChange) -> requests.TokenChanged:
        if set(request.delete) - {"comment"}:
            raise InvalidInput("Only the comment can be deleted.", fields={"delete": "must be comment"})
        await self.confirmation.in_browser(request, request.confirmation_password)
        secret, full_id = str(uuid.uuid4()), f"{request.userid}!{request.tokenid}"

        def edit(draft: Draft) -> TokenInfo:
            token = edits.token(draft.users, request.userid, request.tokenid)
            token.expire_s = token.expire_s if request.expire is None else request.expire
            token.privsep = token.privsep if request.privsep is None else request.privsep
            token.comment = token.comment if request.comment is None else request.comment
            if request.delete:
                token.comment = ""
            if request.regenerate:
                draft.tokens.of[full_id] = secret_hashes.of_token(secret)
            return token_info(token)

        new: requests.NewSecret = {"full-tokenid": full_id, "value": secret} if request.regenerate else {}
        info = await self.directory.change(edit, user=request.user)
        return {**info, **new}

    @handles(requests.TokenRemove, _may_change)
    async def remove(self, request: requests.TokenRemove) -> None:
        def edit(draft: Draft) -> None:
            edits.remove_token(draft.users, request.userid, request.tokenid)
            draft.tokens.of.pop(f"{request.userid}!{request.tokenid}", None)

        await self.directory.change(edit, user=request.user)


def token_info(token: Token) -> TokenInfo:
    info: TokenInfo = {"expire": token.expire_s, "privsep": flag(token.privsep)}
    return info | {"comment": token.comment} if token.comment else info


def token_rows(user: User) -> list[TokenRow]:
    return [{"tokenid": name, **token_info(token)} for name, token in sorted(user.tokens.items())]
