"""The tables of users and groups. Who may is decided by the API; here it is only foreseen."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import INLINE, Choices, Field, Values
from datacenter.sheets.privileges import ROOT, Privileges
from datacenter.sheets.tables import Column, EmptyState, Link, TableView

GROUPS, REALM = "/access/groups", "/access/realm"
_ADD = _("Requires Realm.AllocateUser on a realm and User.Modify on a group.")
_ALLOCATE = _("Requires Group.Allocate on /access/groups.")
GROUPS_GUARD = Guard(lambda privs, row: privs.holds("Group.Allocate", GROUPS), _ALLOCATE)


async def users(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/users", {"full": "1"})
    return [
        {
            **row,
            "name": " ".join(filter(None, (row.get("firstname"), row.get("lastname")))),
            "locked": bool(row.get("totp-locked") or row.get("tfa-locked-until")),
            "groups": row.get("groups", ""),
        }
        for row in found
    ]


async def groups(request: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = await internal_call.ask(request, "GET", "/access/groups")
    return found


async def _choices(request: Any) -> dict[str, Choices]:
    realms = await internal_call.ask(request, "GET", "/access/domains")
    kept = [(one["realm"], f"{one['realm']} – {one.get('comment', one['type'])}") for one in realms]
    return {"realms": tuple(kept), "groups": tuple((one["groupid"], one["groupid"]) for one in await groups(request))}


def _full_name(given: dict[str, Any]) -> dict[str, Any]:
    """A name and a realm chosen beside it are the user's id."""
    name, realm = given.pop("userid"), given.pop("realm")
    return {**given, "userid": name if "@" in name or not name else f"{name}@{realm}"}


def _may_over(privs: Privileges, row: Values) -> bool:
    """Users may change one another's affairs, but nobody root@pam's."""
    if row.get("userid") == ROOT and not privs.is_root:
        return False
    in_groups = [f"{GROUPS}/{group}" for group in str(row.get("groups", "")).split(",") if group]
    return any(privs.holds("User.Modify", path) for path in (GROUPS, *in_groups))


def _may_remove(privs: Privileges, row: Values) -> bool:
    realm = str(row["userid"]).rpartition("@")[2]
    return _may_over(privs, row) and privs.holds("Realm.AllocateUser", f"{REALM}/{realm}")


USER_GUARD = Guard(_may_over, _("Requires User.Modify on /access/groups or on one of the user's groups."))
_ABOUT = (
    Field("firstname", _("First name"), layout=INLINE),
    Field("lastname", _("Last name"), layout=INLINE),
    Field("email", _("Email")),
    Field("groups", _("Groups"), "multiple", choices="groups"),
    Field("expire", _("Expires"), "datetime", _("Default: never.")),
    Field("enable", _("Enabled"), "check", value=True),
    Field("comment", _("Comment")),
)
ACCOUNT_GUARD = Guard(
    _may_remove,
    _("Requires Realm.AllocateUser on the user's realm and User.Modify on one of the user's groups."),
)
_ROW = "/access/users/{userid}"

USERS = TableView(
    "users",
    _("Users"),
    (
        Column("userid", _("User"), "name"),
        Column("enable", _("Enabled"), "flag"),
        Column("name", _("Name")),
        Column("groups", _("Groups"), "tags"),
        Column("expire", _("Expires"), "datetime"),
        Column("comment", _("Comment")),
    ),
    users,
    EmptyState(
        "user", _("No users"), _("Viewing a user requires User.Modify or Sys.Audit on one of the user's groups.")
    ),
    actions=(
        Action(
            "add",
            _("Add user"),
            ApiCall("POST", "/access/users", convert=_full_name),
            (
                Field("userid", _("User name"), hint=_("No spaces, @ or slashes.")),
                Field("realm", _("Realm"), "choice", choices="realms", value="pve"),
                Field(
                    "password",
                    _("Password"),
                    "password",
                    _("8 to 64 characters. Only for the pve realm."),
                    optional=True,
                    autocomplete="new-password",
                ),
                *_ABOUT,
            ),
            guard=Guard(
                lambda privs, row: (
                    privs.holds_within("Realm.AllocateUser", REALM) and privs.holds_within("User.Modify", GROUPS)
                ),
                _ADD,
            ),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        Action("edit", _("Edit"), ApiCall("PUT", _ROW), _ABOUT, ("userid",), title=_("Edit user"), guard=USER_GUARD),
        Action(
            "password",
            _("Change password"),
            ApiCall("PUT", "/access/password"),
            (
                Field(
                    "password",
                    _("New password"),
                    "password",
                    _("8 to 64 characters. The user is signed out everywhere."),
                    autocomplete="new-password",
                ),
            ),
            ("userid",),
            dialog=Dialog(password="confirmation-password"),
            guard=ACCOUNT_GUARD,
            applies=lambda row: str(row["userid"]).endswith("@pve"),
        ),
        Action(
            "unlock",
            _("Unlock"),
            ApiCall("PUT", f"{_ROW}/unlock-tfa"),
            keys=("userid",),
            title=_("Unlock two-factor authentication"),
            applies=lambda row: bool(row["locked"]),
            immediate=True,
            guard=USER_GUARD,
        ),
        Action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", _ROW),
            keys=("userid",),
            title=_("Remove user"),
            dangerous=True,
            dialog=Dialog(
                intro=_(
                    "Also removes the user's API tokens, second factors, group memberships and permissions, and ends"
                    " all of the user's sessions."
                )
            ),
            applies=lambda row: row["userid"] != ROOT,
            guard=ACCOUNT_GUARD,
        ),
    ),
    choices=_choices,
    links=(Link(_("Effective permissions"), "/datacenter/permissions/rights?userid=", "userid"),),
)

_COMMENT = (Field("comment", _("Comment")),)
_GROUP = "/access/groups/{groupid}"


GROUPS_TABLE = TableView(
    "groups", _("Groups"),
    (Column("groupid", _("Group"), "name"), Column("users", _("Members"), "tags"), Column("comment", _("Comment"))),
    groups,
    EmptyState("user", _("No groups"),
               _("A group's permissions apply to all of its members. Edit a user to assign groups.")),
    actions=(
        Action(
            "add", _("Add group"), ApiCall("POST", "/access/groups"),
            (Field("groupid", _("Name")), *_COMMENT), guard=GROUPS_GUARD, button=Button("plus"),
        ),
    ),
    row_actions=(
        Action("edit", _("Edit"), ApiCall("PUT", _GROUP), _COMMENT, ("groupid",), title=_("Edit group"),
               guard=GROUPS_GUARD),
        Action(
            "remove", _("Remove"), ApiCall("DELETE", _GROUP), keys=("groupid",), title=_("Remove group"),
            dangerous=True, dialog=Dialog(intro=_("The group's permissions are removed. Its users are kept.")),
            guard=GROUPS_GUARD,
        ),
    ),
)  # fmt: skip
