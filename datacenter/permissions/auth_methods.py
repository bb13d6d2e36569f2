"""The sheets of API tokens, realms and second factors: by what somebody gets in, besides a password kept here."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.permissions import people
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Link, Sheet, Values


def once(_answer: Any) -> str:
    """The value is shown this once."""
    return "sheets/_secret.html"


_TOKEN, _TOKENS_OF = "/access/users/{userid}/token/{tokenid}", ("userid", "tokenid")
CONFIRMATION = "confirmation-password"
_OVER = _("Requires User.Modify on /access/groups or on one of the user's groups.")


async def tokens(request: Any) -> list[dict[str, Any]]:
    return [
        {**token, "userid": user["userid"], "groups": user["groups"], "full": f"{user['userid']}!{token['tokenid']}"}
        for user in await people.users(request)
        for token in user.get("tokens") or ()
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    return {"users": tuple((one["userid"], one["userid"]) for one in await people.users(request))}


def may_over(own: Own, row: Values) -> bool:
    """One's own, or over the user."""
    if row.get("userid") == own.user:
        return True
    in_groups = [f"/access/groups/{each}" for each in str(row.get("groups", "")).split(",") if each]
    return row.get("userid") != "root@pam" and any(
        own.holds("User.Modify", path) for path in ("/access/groups", *in_groups)
    )


ABOUT_TOKEN = (
    Field(
        "privsep",
        _("Privilege separation"),
        "check",
        _("The token gets only the permissions that are granted to the token itself."),
        value=True,
    ),
    Field("expire", _("Expires"), "moment", _("In UTC. Default: never.")),
    Field("comment", _("Comment")),
)
NAME_OF_TOKEN = Field(
    "tokenid", _("Name"), hint=_("Letters, digits, dots, hyphens and underscores, starting with a letter.")
)
TOKEN_COLUMNS = (
    Column("full", _("Token"), "name"), Column("privsep", _("Privilege separation"), "flag"),
    Column("expire", _("Expires"), "moment"), Column("comment", _("Comment")),
)  # fmt: skip
TOKEN_ACTS = (
    Act("edit", _("Edit"), _("Edit API token"), "PUT", _TOKEN, ABOUT_TOKEN, _TOKENS_OF, may=may_over, why=_OVER,
        confirms=CONFIRMATION,
    ),
    Act(
        "regenerate", _("Regenerate secret"), _("Regenerate secret"), "PUT", _TOKEN, (), _TOKENS_OF,
        fixed={"regenerate": "1"}, confirms=CONFIRMATION,
        lead=_("The current secret stops working immediately."), shows=once, may=may_over, why=_OVER,
    ),
    Act(
        "remove", _("Remove"), _("Remove API token"), "DELETE", _TOKEN, (), _TOKENS_OF, dangerous=True, may=may_over,
        why=_OVER,
        lead=_("Clients that use this token lose access immediately."),
    ),
)  # fmt: skip
NO_TOKENS = (
    _("No API tokens"),
    _("API tokens give scripts and tools access without a password."),
)

TOKENS = Sheet(
    "tokens", _("API tokens"), "invite", TOKEN_COLUMNS, tokens, NO_TOKENS,
    (
        Act(
            "add", _("Add token"), _("Add API token"), "POST", _TOKEN,
            (Field("userid", _("User"), "choice", choices="users"), NAME_OF_TOKEN, *ABOUT_TOKEN), shows=once,
            confirms=CONFIRMATION, icon="plus",
        ),
    ),
    TOKEN_ACTS, _choices,
    links=(Link(_("Effective permissions"), "/datacenter/permissions/rights?userid=", "full"),),
)  # fmt: skip


FACTOR_TYPES = {"totp": "TOTP", "webauthn": _("Security key"), "recovery": _("Recovery codes")}


def factor_row(entry: Values) -> dict[str, Any]:
    return {**entry, "kind": FACTOR_TYPES.get(entry["type"], entry["type"])}


async def factors(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/tfa")
    kept = {one["userid"]: one["groups"] for one in await people.users(request)}
    return [
        {
            **factor_row(entry), "userid": row["userid"], "groups": kept.get(row["userid"], ""),
            "locked": bool(row.get("totp-locked") or row.get("tfa-locked-until")),
        }
        for row in found
        for entry in row["entries"]
    ]  # fmt: skip


_FACTOR, _FACTOR_OF = "/access/tfa/{userid}/{id}", ("userid", "id")
FACTOR_COLUMNS = (
    Column("kind", _("Type"), "words"), Column("description", _("Description")), Column("enable", _("Enabled"), "flag"),
    Column("created", _("Created"), "moment"),
)  # fmt: skip
FACTOR_ACTS = (
    Act(
        "edit", _("Edit"), _("Edit second factor"), "PUT", _FACTOR,
        (Field("description", _("Description")), Field("enable", _("Enabled"), "check")),
        _FACTOR_OF,
        confirms="password", applies=lambda row: row["type"] not in ("recovery", "unread"), may=may_over, why=_OVER,
    ),
    Act(
        "remove", _("Remove"), _("Remove second factor"), "DELETE", _FACTOR, (), _FACTOR_OF, dangerous=True,
        confirms="password", may=may_over, why=_OVER, lead=_("This factor can no longer be used to sign in."),
    ),
)  # fmt: skip

FACTORS = Sheet(
    "two-factor", _("2FA"), "lock",
    (Column("userid", _("User"), "name"), *FACTOR_COLUMNS, Column("locked", _("Locked"), "flag")),
    factors,
    (_("No second factors"), _("Users set up two-factor authentication under My account.")),
    (),
    (
        *FACTOR_ACTS,
        Act(
            "unlock", _("Unlock"), _("Unlock two-factor authentication"), "PUT",
            "/access/users/{userid}/unlock-tfa",
            (), ("userid",), applies=lambda row: bool(row["locked"]), may=may_over, why=_OVER,
        ),
    ),
)  # fmt: skip
