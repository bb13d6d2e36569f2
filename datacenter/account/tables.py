"""The tables of the signed-in user's account."""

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
from datacenter.guest_forms import saved_keys
from datacenter.permissions import auth_methods
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard, Redirect, ShowResult
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.tables import TILES, Column, EmptyState, Link, TableView

HERE = "/account"
SECRET_BYTES = 20
_FACTORS = "/access/tfa/{userid}"


def _current_user(request: Any) -> dict[str, str]:
    return {"userid": request.quire_user.username}


# --- who one is -------------------------------------------------------------------------------------------------------


async def _me(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/users/{userid}", _current_user(request))
    name = " ".join(filter(None, (found.get("firstname"), found.get("lastname"))))
    return [{**found, **_current_user(request), "name": name}]


def _twice(given: dict[str, Any]) -> dict[str, Any]:
    if given.pop("again") != given["password"]:
        raise InvalidInput(gettext("Passwords do not match"), fields={"again": gettext("Passwords do not match")})
    return given


ME = TableView(
    "me", _("Profile"),
    (
        Column("userid", _("User"), "name"), Column("name", _("Name")), Column("email", _("Email")),
        Column("groups", _("Groups"), "tags"), Column("expire", _("Expires"), "datetime"),
    ),
    _me,
    template=TILES,
    row_actions=(
        Action(
            "password", _("Change password"), ApiCall("PUT", "/access/password", convert=_twice),
            (
                Field("password", _("New password"), "password", _("8 to 64 characters."), autocomplete="new-password"),
                Field("again", _("Confirm password"), "password", autocomplete="new-password"),
            ),
            ("userid",), on_success=Redirect(HERE),
            dialog=Dialog(intro=_("You will be signed out of all sessions, including this one."),
                          password="confirmation-password"),
            guard=Guard(lambda privs, row: privs.user.endswith("@pve"),
                        _("This user's password is managed by the realm.")),
        ),
    ),
    links=(Link(_("My permissions"), "/datacenter/permissions/rights?userid=", "userid"),),
)  # fmt: skip

# --- second factors ---------------------------------------------------------------------------------------------------


async def _factors(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", _FACTORS, _current_user(request))
    return [{**auth_methods.factor_row(entry), **_current_user(request)} for entry in found]


async def _new_authenticator(request: Any, _row: Values) -> Values:
    """A secret nobody has seen; it counts once a code from it came back."""
    secret = base64.b32encode(secrets.token_bytes(SECRET_BYTES)).decode()
    label, issuer = quote(f"Quire:{request.quire_user.username}"), urlencode({"secret": secret, "issuer": "Quire"})
    address = f"otpauth://totp/{label}?{issuer}&algorithm=SHA1&digits=6&period=30"
    return {"totp": address, "secret": secret, "qr": code_of(address)}


_DESCRIPTION = Field("description", _("Description"), hint=_("Example: work phone"))

FACTORS = TableView(
    "factors",
    _("Two-factor authentication"),
    auth_methods.FACTOR_COLUMNS,
    _factors,
    EmptyState("lock", _("Two-factor authentication is off"), _("Add TOTP or a security key to protect your account.")),
    actions=(
        Action(
            "totp",
            _("Add TOTP"),
            ApiCall("POST", _FACTORS, fixed={"type": "totp"}),
            (
                Field("totp", "", "hidden"),
                Field("value", _("Verification code"), "number", autocomplete="one-time-code"),
                _DESCRIPTION,
            ),
            dialog=Dialog(load=_new_authenticator, template="account/_totp.html", password="password"),
            button=Button("plus"),
        ),
        Action(
            "webauthn",
            _("Add security key"),
            ApiCall("POST", _FACTORS, fixed={"type": "webauthn"}),
            (
                _DESCRIPTION,
                Field("challenge", "", "custom", optional=True),
                Field("value", "", "custom", optional=True),
            ),
            dialog=Dialog(template="account/_webauthn.html", password="password"),
            on_success=ShowResult(
                lambda result: "account/_webauthn_ask.html" if "challenge" in result else "", "#webauthn-ask"
            ),
            button=Button("plus"),
        ),
        Action(
            "recovery",
            _("Recovery codes"),
            ApiCall("POST", _FACTORS, fixed={"type": "recovery"}),
            (),
            title=_("Generate recovery codes"),
            dialog=Dialog(
                intro=_(
                    "Ten single-use codes for signing in if you lose your second factor. They are shown only once."
                ),
                submit=_("Generate"),
                password="password",
            ),
            on_success=ShowResult("account/_recovery.html"),
        ),
    ),
    row_actions=auth_methods.FACTOR_ACTIONS,
)

# --- tokens -----------------------------------------------------------------------------------------------------------


async def _tokens(request: Any) -> list[dict[str, Any]]:
    user = _current_user(request)
    found = await internal_call.ask(request, "GET", "/access/users/{userid}/token", user)
    return [{**token, **user, "full": f"{user['userid']}!{token['tokenid']}"} for token in found]


TOKENS = TableView(
    "tokens",
    _("API tokens"),
    auth_methods.TOKEN_COLUMNS,
    _tokens,
    auth_methods.NO_TOKENS,
    actions=(
        Action(
            "add",
            _("Add token"),
            ApiCall("POST", "/access/users/{userid}/token/{tokenid}"),
            (auth_methods.NAME_OF_TOKEN, *auth_methods.ABOUT_TOKEN),
            title=_("Add API token"),
            on_success=ShowResult(auth_methods.once),
            dialog=Dialog(password=auth_methods.CONFIRMATION),
            button=Button("plus"),
        ),
    ),
    row_actions=auth_methods.TOKEN_ACTIONS,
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


SESSIONS = TableView(
    "sessions",
    _("Sessions"),
    (
        Column("started", _("Signed in"), "datetime"),
        Column("address", _("IP address"), "name"),
        Column("node", _("Node")),
        Column("issued", _("Renewed"), "datetime"),
        Column("which", "", "label"),
    ),
    _sessions,
    EmptyState("node", _("No sessions"), _("A new session can take a moment to appear.")),
    actions=(
        Action(
            "end-all",
            _("End all sessions"),
            ApiCall("DELETE", "/access/sessions"),
            (),
            dangerous=True,
            on_success=Redirect("/"),
            dialog=Dialog(
                intro=_("You will be signed out of all sessions, including this one."),
                password=auth_methods.CONFIRMATION,
            ),
        ),
    ),
    row_actions=(
        Action(
            "end",
            _("End session"),
            ApiCall("DELETE", "/access/sessions/{id}"),
            keys=("id",),
            dangerous=True,
            dialog=Dialog(intro=_("The browser that uses this session is signed out.")),
            applies=lambda row: not row["current"],
        ),
    ),
)

TABLES = {table.name: table for table in (ME, FACTORS, TOKENS, saved_keys.TABLE, SESSIONS)}
