"""/access/openid: sign-in with OpenID Connect."""

from __future__ import annotations

import msgspec

from cluster.control.realm_requests import OpenIdAddress, OpenIdLogin
from cluster.control.session_requests import TicketRow
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks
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


ENDPOINTS = (
    Endpoint(
        "POST", "/access/openid/auth-url", "Get the OpenID Connect authorization URL to redirect the browser to.",
        asks(OpenIdAddress, TIMEOUT_S), PUBLIC, AddressParameters, str, secret=True,
    ),
    Endpoint(
        "POST", "/access/openid/login", "Sign in with the authorization code returned by the OpenID Connect provider.",
        asks(OpenIdLogin, TIMEOUT_S), PUBLIC, LoginParameters, TicketRow, secret=True,
    ),
)  # fmt: skip
