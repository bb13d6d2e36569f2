"""The sheets of one's own account. They ask the API as any sheet does, for whoever is signed in."""

from __future__ import annotations

import base64
import secrets
from typing import Any
from urllib.parse import quote, urlencode

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.session_requests import SessionList
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.account.qr import code_of
from datacenter.api import internal_call
from datacenter.permissions import auth_methods
from datacenter.sheets.sheet import Act, Column, Field, Link, Sheet, Values

HERE = "/account"
SECRET_BYTES = 20
_FACTORS = "/access/tfa/{userid}"


def _own(request: Any) -> dict[str, str]:
    return {"userid": request.quire_user.username}


# --- who one is -------------------------------------------------------------------------------------------------------


async def _me(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/users/{userid}", _own(request))
    name = " ".join(filter(None, (found.get("firstname"), found.get("lastname"))))
    return [{**found, **_own(request), "name": name}]


def _twice(given: dict[str, Any]) -> dict[str, Any]:
    if given.pop("again") != given["password"]:
        raise InvalidInput(gettext("Passwords do not match"), fields={"again": gettext("Passwords do not match")})
    return given


ME = Sheet(
    "me", _("Profile"), "user",
    (
        Column("userid", _("User"), "name"), Column("name", _("Name")), Column("email", _("Email")),
        Column("groups", _("Groups"), "tags"), Column("expire", _("Expires"), "moment"),
    ),
    _me,
    (_("User not found"), _("Sign in again.")),
    (),
    (
        Act(
            "password", _("Change password"), _("Change password"), "PUT", "/access/password",
            (
                Field("password", _("New password"), "password", _("8 to 64 characters."), autocomplete="new-password"),
                Field("again", _("Confirm password"), "password", autocomplete="new-password"),
            ),
            ("userid",), given=_twice, confirms="confirmation-password", leaves=HERE,
            lead=_("You will be signed out of all sessions, including this one."),
            may=lambda own, row: own.user.endswith("@pve"),
            why=_("This user's password is managed by the realm."),
        ),
    ),
    links=(Link(_("My permissions"), "/datacenter/permissions/rights?userid=", "userid"),),
)  # fmt: skip

# --- second factors ---------------------------------------------------------------------------------------------------


async def _factors(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", _FACTORS, _own(request))
    return [{**auth_methods.factor_row(entry), **_own(request)} for entry in found]


async def _new_authenticator(request: Any, _row: Values) -> Values:
    """A secret nobody has seen; it counts once a code from it came back."""
    secret = base64.b32encode(secrets.token_bytes(SECRET_BYTES)).decode()
    label, issuer = quote(f"Quire:{request.quire_user.username}"), urlencode({"secret": secret, "issuer": "Quire"})
    address = f"otpauth://totp/{label}?{issuer}&algorithm=SHA1&digits=6&period=30"
    return {"totp": address, "secret": secret, "qr": code_of(address)}


_DESCRIPTION = Field("description", _("Description"), hint=_("Example: work phone"))

FACTORS = Sheet(
    "factors",
    _("Two-factor authentication"),
    "lock",
    auth_methods.FACTOR_COLUMNS,
    _factors,
    (_("Two-factor authentication is off"), _("Add TOTP or a security key to protect your account.")),
    (
        Act(
            "totp",
            _("Add TOTP"),
            _("Add TOTP"),
            "POST",
            _FACTORS,
            (
                Field("totp", "", "hidden"),
                Field("value", _("Verification code"), "number", autocomplete="one-time-code"),
                _DESCRIPTION,
            ),
            fixed={"type": "totp"},
            confirms="password",
            fill=_new_authenticator,
            template="account/_totp.html",
            icon="plus",
        ),
        Act(
            "webauthn",
            _("Add security key"),
            _("Add security key"),
            "POST",
            _FACTORS,
            (_DESCRIPTION, Field("challenge", "", "asked", optional=True), Field("value", "", "asked", optional=True)),
            fixed={"type": "webauthn"},
            confirms="password",
            template="account/_webauthn.html",
            into="#webauthn-ask",
            shows=lambda answer: "account/_webauthn_ask.html" if "challenge" in answer else "",
            icon="plus",
        ),
        Act(
            "recovery",
            _("Recovery codes"),
            _("Generate recovery codes"),
            "POST",
            _FACTORS,
            (),
            fixed={"type": "recovery"},
            lead=_("Ten single-use codes for signing in if you lose your second factor. They are shown only once."),
            confirms="password",
            shows=lambda answer: "account/_recovery.html",
            submit=_("Generate"),
        ),
    ),
    auth_methods.FACTOR_ACTS,
)

# --- tokens -----------------------------------------------------------------------------------------------------------


async def _tokens(request: Any) -> list[dict[str, Any]]:
    own = _own(request)
    found = await internal_call.ask(request, "GET", "/access/users/{userid}/token", own)
    return [{**token, **own, "full": f"{own['userid']}!{token['tokenid']}"} for token in found]


TOKENS = Sheet(
    "tokens",
    _("API tokens"),
    "invite",
    auth_methods.TOKEN_COLUMNS,
    _tokens,
    auth_methods.NO_TOKENS,
    (
        Act(
            "add",
            _("Add token"),
            _("Add API token"),
            "POST",
            "/access/users/{userid}/token/{tokenid}",
            (auth_methods.NAME_OF_TOKEN, *auth_methods.ABOUT_TOKEN),
            shows=auth_methods.once,
            confirms=auth_methods.CONFIRMATION,
            icon="plus",
        ),
    ),
    auth_methods.TOKEN_ACTS,
)

# --- sessions ---------------------------------------------------------------------------------------------------------


async def _sessions(request: Any) -> list[dict[str, Any]]:
    """The ticket is sent along to tell which session is this one."""
    user = request.quire_user
    found = await gateway.call(SessionList(user.username, user.username, user.ticket))
    return [
        {**one, "label": f"{one['address']} → {one['node']}", "which": _("Current session") if one["current"] else ""}
        for one in found
    ]


SESSIONS = Sheet(
    "sessions",
    _("Sessions"),
    "node",
    (
        Column("started", _("Signed in"), "moment"),
        Column("address", _("IP address"), "name"),
        Column("node", _("Node")),
        Column("issued", _("Renewed"), "moment"),
        Column("which", "", "words"),
    ),
    _sessions,
    (_("No sessions"), _("A new session can take a moment to appear.")),
    (
        Act(
            "end-all",
            _("End all sessions"),
            _("End all sessions"),
            "DELETE",
            "/access/sessions",
            (),
            dangerous=True,
            leaves="/",
            confirms=auth_methods.CONFIRMATION,
            lead=_("You will be signed out of all sessions, including this one."),
        ),
    ),
    (
        Act(
            "end",
            _("End session"),
            _("End session"),
            "DELETE",
            "/access/sessions/{id}",
            (),
            ("id",),
            dangerous=True,
            lead=_("The browser that uses this session is signed out."),
            applies=lambda row: not row["current"],
        ),
    ),
)

SHEETS = {sheet.name: sheet for sheet in (ME, FACTORS, TOKENS, SESSIONS)}
