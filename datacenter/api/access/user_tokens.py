"""/access/users/{userid}/token: API tokens."""

from __future__ import annotations

from cluster.control import access_requests as requests
from cluster.control.access_requests import TokenChanged, TokenInfo, TokenMade, TokenRow
from datacenter.api.access.users import OWN_OR_OVER, OneUser, confirmation
from datacenter.api.endpoint import Endpoint
from datacenter.api.pass_through import asks
from datacenter.api.permission import Within
from datacenter.api.types import Text, TicketOrPassword, Time, TokenName, Words

MAY_REMOVE = Within(OWN_OR_OVER.text + " A token with privilege separation cannot manage its own user's tokens.")
MAY_CHANGE = Within(MAY_REMOVE.text + " In a browser session, the caller must re-enter their password.")


class OneToken(OneUser, kw_only=True):
    tokenid: TokenName


class NewToken(OneToken, kw_only=True):
    expire: Time = 0
    privsep: bool = True
    comment: Text = ""
    confirmation_password: TicketOrPassword | None = confirmation()


class ChangedToken(OneToken, kw_only=True):
    expire: Time | None = None
    privsep: bool | None = None
    comment: Text | None = None
    regenerate: bool = False
    delete: Words = ""
    confirmation_password: TicketOrPassword | None = confirmation()


_ALL, _ONE = "/access/users/{userid}/token", "/access/users/{userid}/token/{tokenid}"

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", _ALL, "List the API tokens of a user.", asks(requests.TokenList), OWN_OR_OVER, OneUser, list[TokenRow],
    ),
    Endpoint("GET", _ONE, "Get an API token.", asks(requests.TokenShow), OWN_OR_OVER, OneToken, TokenInfo),
    Endpoint(
        "POST", _ONE, "Create an API token. Its secret is returned only once.", asks(requests.TokenAdd), MAY_CHANGE,
        NewToken, TokenMade, secret=True,
    ),
    Endpoint(
        "PUT", _ONE, "Update an API token or regenerate its secret.", asks(requests.TokenChange), MAY_CHANGE,
        ChangedToken, TokenChanged, secret=True,
    ),
    Endpoint(
        "DELETE", _ONE, "Delete an API token and its permissions.", asks(requests.TokenRemove), MAY_REMOVE, OneToken,
    ),
)  # fmt: skip
