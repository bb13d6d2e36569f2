"""The tables of API tokens, realms and second factors: by what somebody gets in, besides a password kept here."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.permissions import people
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard, ShowResult
from datacenter.sheets.fields import Choices, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Link, TableView


def once(_answer: Any) -> str:
    """The value is shown this once."""
    return "sheets/_secret.html"


_TOKEN, _TOKENS_OF = "/access/users/{userid}/token/{tokenid}", ("userid", "tokenid")
CONFIRMATION = "confirmation-password"


async def tokens(request: Any) -> list[dict[str, Any]]:
    return [
        {**token, "userid": user["userid"], "groups": user["groups"], "full": f"{user['userid']}!{token['tokenid']}"}
        for user in await people.users(request)
        for token in user.get("tokens") or ()
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    names = [one["userid"] for one in await people.users(request)]
    names.sort(key=lambda name: name != request.quire_user.username)  # the first is preselected
    return {"users": tuple((name, name) for name in names)}


def may_over(privs: Privileges, row: Values) -> bool:
    """One's own, or over the user."""
    if row.get("userid") == privs.user:
        return True
    in_groups = [f"/access/groups/{each}" for each in str(row.get("groups", "")).split(",") if each]
    return row.get("userid") != "root@pam" and any(
        privs.holds("User.Modify", path) for path in ("/access/groups", *in_groups)
    )


USER_GUARD = Guard(may_over, _("Requires User.Modify on /access/groups or on one of the user's groups."))
ABOUT_TOKEN = (
    Field(
        "privsep",
        _("Privilege separation"),
        "check",
        _("The token gets only the permissions that are granted to the token itself."),
        value=True,
    ),
    Field("expire", _("Expires"), "datetime", _("Default: never.")),
    Field("comment", _("Comment")),
)
NAME_OF_TOKEN = Field(
    "tokenid", _("Name"), hint=_("Letters, digits, dots, hyphens and underscores, starting with a letter.")
)
TOKEN_COLUMNS = (
    Column("full", _("Token"), "name"), Column("privsep", _("Privilege separation"), "flag"),
    Column("expire", _("Expires"), "datetime"), Column("comment", _("Comment")),
)  # fmt: skip
TOKEN_ACTIONS = (
    Action("edit", _("Edit"), ApiCall("PUT", _TOKEN), ABOUT_TOKEN, _TOKENS_OF, title=_("Edit API token"),
           guard=USER_GUARD,
        dialog=Dialog(password=CONFIRMATION),
    ),
    Action(
        "regenerate", _("Regenerate secret"), ApiCall("PUT", _TOKEN, fixed={"regenerate": "1"}),
        keys=_TOKENS_OF,
        dialog=Dialog(intro=_("The current secret stops working immediately."), password=CONFIRMATION),
        on_success=ShowResult(once), guard=USER_GUARD,
    ),
    Action(
        "remove", _("Remove"), ApiCall("DELETE", _TOKEN), keys=_TOKENS_OF, title=_("Remove API token"), dangerous=True,
        guard=USER_GUARD, dialog=Dialog(intro=_("Clients that use this token lose access immediately.")),
    ),
)  # fmt: skip
NO_TOKENS = EmptyState(
    "invite",
    _("No API tokens"),
    _("API tokens give scripts and tools access without a password."),
)

TOKENS = TableView(
    "tokens", _("API tokens"), TOKEN_COLUMNS, tokens, NO_TOKENS,
    actions=(
        Action(
            "add", _("Add token"), ApiCall("POST", _TOKEN),
            (Field("userid", _("User"), "choice", choices="users"), NAME_OF_TOKEN, *ABOUT_TOKEN),
            title=_("Add API token"),
            on_success=ShowResult(once), dialog=Dialog(password=CONFIRMATION), button=Button("plus"),
        ),
    ),
    row_actions=TOKEN_ACTIONS, choices=_choices,
    links=(Link(_("Effective permissions"), "/datacenter/permissions/rights?userid=", "full"),),
)  # fmt: skip


FACTOR_TYPES = {"totp": "TOTP", "webauthn": _("Security key"), "recovery": _("Recovery codes")}


def factor_row(entry: Values) -> dict[str, Any]:
    return {**entry, "kind": FACTOR_TYPES.get(entry["type"], entry["type"])}


def _lock(user: Values, kind: str) -> dict[str, Any]:
    locked = bool(user.get("tfa-locked-until") or (kind == "totp" and user.get("totp-locked")))
    return {"locked": locked, "lock": status_cell("warning", _("Yes")) if locked else status_cell("plain", _("No"))}


async def factors(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/tfa")
    kept = {one["userid"]: one["groups"] for one in await people.users(request)}
    return [
        {
            **factor_row(entry), "userid": row["userid"], "groups": kept.get(row["userid"], ""),
            **_lock(row, entry["type"]),
        }
        for row in found
        for entry in row["entries"]
    ]  # fmt: skip


_FACTOR, _FACTOR_OF = "/access/tfa/{userid}/{id}", ("userid", "id")
FACTOR_COLUMNS = (
    Column("kind", _("Type"), "label"), Column("description", _("Description")), Column("enable", _("Enabled"), "flag"),
    Column("created", _("Created"), "datetime"),
)  # fmt: skip
FACTOR_ACTIONS = (
    Action(
        "edit", _("Edit"), ApiCall("PUT", _FACTOR),
        (Field("description", _("Description")), Field("enable", _("Enabled"), "check")),
        _FACTOR_OF, title=_("Edit second factor"),
        dialog=Dialog(password="password"), applies=lambda row: row["type"] not in ("recovery", "unread"),
        guard=USER_GUARD,
    ),
    Action(
        "remove", _("Remove"), ApiCall("DELETE", _FACTOR), keys=_FACTOR_OF, title=_("Remove second factor"),
        dangerous=True, guard=USER_GUARD,
        dialog=Dialog(intro=_("This factor can no longer be used to sign in."), password="password"),
    ),
)  # fmt: skip

FACTORS = TableView(
    "two-factor", _("2FA"),
    (Column("userid", _("User"), "name"), *FACTOR_COLUMNS, Column("lock", _("Locked"), "template")),
    factors,
    EmptyState("lock", _("No second factors"), _("Users set up two-factor authentication under My account.")),
    row_actions=(
        Action(
            "unlock", _("Unlock"),
            ApiCall("PUT", "/access/users/{userid}/unlock-tfa"),
            keys=("userid",), title=_("Unlock two-factor authentication"), applies=lambda row: bool(row["locked"]),
            guard=USER_GUARD, immediate=True,
        ),
        *FACTOR_ACTIONS,
    ),
)  # fmt: skip
