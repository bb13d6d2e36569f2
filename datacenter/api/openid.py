"""/access/openid: sign-in with OpenID Connect."""

from __future__ import annotations

import msgspec

from cluster.control.realm_requests import OpenIdAddress, OpenIdLogin
from cluster.control.session_requests import TicketRow
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.permission import PUBLIC
from datacenter.api.types import LongText, Realm, Text

TIMEOUT_S = 25.0  # the provider is asked up to four times, five seconds each


class AddressParameters(Parameters, kw_only=True):
    realm: Realm
    redirect_url: Text = msgspec.field(name="redirect-url")


class LoginParameters(Parameters, kw_only=True):
    state: LongText
    code: LongText
    redirect_url: Text = msgspec.field(name="redirect-url")


async def address(_call: Call, asked: AddressParameters) -> str:
    return await gateway.call(OpenIdAddress(asked.realm, asked.redirect_url), timeout_s=TIMEOUT_S)


async def login(call: Call, asked: LoginParameters) -> TicketRow:
    wanted = OpenIdLogin(asked.state, asked.code, asked.redirect_url, call.address)
    return await gateway.call(wanted, timeout_s=TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "POST", "/access/openid/auth-url", "Get the OpenID Connect authorization URL to redirect the browser to.",
        address, PUBLIC, AddressParameters, str, secret=True,
    ),
    Endpoint(
        "POST", "/access/openid/login", "Sign in with the authorization code returned by the OpenID Connect provider.",
        login, PUBLIC, LoginParameters, TicketRow, secret=True,
    ),
)  # fmt: skip
