"""/access/ticket: sign-in."""

from __future__ import annotations

import asyncio

import msgspec

from cluster.control.session_requests import Login, TicketRow
from cluster.errors import InvalidInput, SecondFactorMissing, Unauthenticated
from cluster.secret import Secret
from datacenter import gateway
from datacenter.access import rights
from datacenter.access.delay import after_failed_sign_in
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import listed
from datacenter.api.permission import PUBLIC
from datacenter.api.types import NameList, ObjectPath, Realm, TicketOrPassword, UserName


class TicketParameters(Parameters, kw_only=True):
    username: UserName
    password: TicketOrPassword
    realm: Realm | None = None
    otp: TicketOrPassword | None = None
    tfa_challenge: TicketOrPassword | None = msgspec.field(default=None, name="tfa-challenge")
    path: ObjectPath | None = None
    privs: NameList | None = None
    new_format: bool | None = msgspec.field(default=None, name="new-format")


async def ticket(call: Call, asked: TicketParameters) -> TicketRow:
    username = f"{asked.username}@{asked.realm}" if asked.realm else asked.username
    started_s = asyncio.get_running_loop().time()
    verify = asked.path is not None or asked.privs is not None
    half = Secret(asked.tfa_challenge or "")
    login = Login(username, Secret(asked.password), call.address, half, verify, call.origin)
    try:
        issued = await gateway.call(login, timeout_s=gateway.PASSWORD_TIMEOUT_S)
        if issued.get("NeedTFA") and asked.otp:
            given = Secret(asked.otp if ":" in asked.otp else f"totp:{asked.otp}")
            finish = Login(issued["username"], given, call.address, Secret(issued["ticket"]), origin=call.origin)
            issued = await gateway.call(finish, timeout_s=gateway.PASSWORD_TIMEOUT_S)
        if verify:
            await _demand(username, asked)
    except Unauthenticated as error:
        await after_failed_sign_in(started_s)
        if isinstance(error, SecondFactorMissing):
            raise
        raise Unauthenticated("authentication failure") from None
    return issued


async def _demand(username: str, asked: TicketParameters) -> None:
    """Lets another service verify that a user has all of `privs` on `path`. Missing privileges fail like a wrong
    password."""
    if not asked.path or not listed(asked.privs or ""):
        raise InvalidInput(HEADLINE, fields={"privs" if asked.path else "path": "is required to verify rights"})
    held = await rights.held(username, asked.path)
    if not all(each in held for each in listed(asked.privs or "")):
        raise Unauthenticated("authentication failure")


async def nothing(_call: Call, _asked: NoParameters) -> None:
    """Lets a client probe the sign-in API."""


ENDPOINTS = (
    Endpoint(
        "GET", "/access/ticket", "Return null. Clients can use this endpoint to probe the sign-in API.", nothing, PUBLIC
    ),
    Endpoint(
        "POST",
        "/access/ticket",
        "Sign in with a password, or renew a ticket by passing it as the password.",
        ticket,
        PUBLIC,
        TicketParameters,
        TicketRow,
        secret=True,
    ),
)
