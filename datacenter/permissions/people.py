"""The sheets of users and groups. Who may is decided by the API; here it is only foreseen."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.own import ROOT, Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Link, Sheet, Values

GROUPS, REALM = "/access/groups", "/access/realm"
_OVER = _("Requires User.Modify on /access/groups or on one of the user's groups.")
_ADD = _("Requires Realm.AllocateUser on a realm and User.Modify on a group.")
_ALLOCATE = _("Requires Group.Allocate on /access/groups.")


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


def _may_over(own: Own, row: Values) -> bool:
    """Users may change one another's affairs, but nobody root@pam's."""
    if row.get("userid") == ROOT and not own.is_root:
        return False
    in_groups = [f"{GROUPS}/{group}" for group in str(row.get("groups", "")).split(",") if group]
    return any(own.holds("User.Modify", path) for path in (GROUPS, *in_groups))


def _may_remove(own: Own, row: Values) -> bool:
    realm = str(row["userid"]).rpartition("@")[2]
    return _may_over(own, row) and own.holds("Realm.AllocateUser", f"{REALM}/{realm}")


_ABOUT = (
    Field("firstname", _("First name"), beside=True),
    Field("lastname", _("Last name"), beside=True),
    Field("email", _("Email")),
    Field("groups", _("Groups"), "several", choices="groups"),
    Field("expire", _("Expires"), "moment", _("In UTC. Default: never.")),
    Field("enable", _("Enabled"), "check", value=True),
    Field("comment", _("Comment")),
)
_ROW = "/access/users/{userid}"

USERS = Sheet(
    "users",
    _("Users"),
    "user",
    (
        Column("userid", _("User"), "name"),
        Column("enable", _("Enabled"), "flag"),
        Column("name", _("Name")),
        Column("groups", _("Groups"), "tags"),
        Column("expire", _("Expires"), "moment"),
        Column("comment", _("Comment")),
    ),
    users,
    (_("No users"), _("Viewing a user requires User.Modify or Sys.Audit on one of the user's groups.")),
    (
        Act(
            "add",
            _("Add user"),
            _("Add user"),
            "POST",
            "/access/users",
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
            given=_full_name,
            why=_ADD,
            may=lambda own, row: own.somewhere("Realm.AllocateUser", REALM) and own.somewhere("User.Modify", GROUPS),
            icon="plus",
        ),
    ),
    (
        Act("edit", _("Edit"), _("Edit user"), "PUT", _ROW, _ABOUT, ("userid",), may=_may_over, why=_OVER),
        Act(
            "password",
            _("Change password"),
            _("Change password"),
            "PUT",
            "/access/password",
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
            confirms="confirmation-password",
            may=_may_remove,
            why=_("Requires Realm.AllocateUser on the user's realm and User.Modify on one of the user's groups."),
            applies=lambda row: str(row["userid"]).endswith("@pve"),
        ),
        Act(
            "unlock",
            _("Unlock"),
            _("Unlock two-factor authentication"),
            "PUT",
            f"{_ROW}/unlock-tfa",
            (),
            ("userid",),
            applies=lambda row: bool(row["locked"]),
            may=_may_over,
            why=_OVER,
        ),
        Act(
            "remove",
            _("Remove"),
            _("Remove user"),
            "DELETE",
            _ROW,
            (),
            ("userid",),
            dangerous=True,
            lead=_(
                "Also removes the user's API tokens, second factors, group memberships and permissions, and ends"
                " all of the user's sessions."
            ),
            applies=lambda row: row["userid"] != ROOT,
            may=_may_remove,
            why=_("Requires Realm.AllocateUser on the user's realm and User.Modify on one of the user's groups."),
        ),
    ),
    _choices,
    links=(Link(_("Effective permissions"), "/datacenter/permissions/rights?userid=", "userid"),),
)

_COMMENT = (Field("comment", _("Comment")),)
_GROUP = "/access/groups/{groupid}"


def _may_groups(own: Own, _row: Values) -> bool:
    return own.holds("Group.Allocate", GROUPS)


GROUPS_SHEET = Sheet(
    "groups", _("Groups"), "user",
    (Column("groupid", _("Group"), "name"), Column("users", _("Members"), "tags"), Column("comment", _("Comment"))),
    groups,
    (_("No groups"), _("A group's permissions apply to all of its members. Edit a user to assign groups.")),
    (
        Act(
            "add", _("Add group"), _("Add group"), "POST", "/access/groups", (Field("groupid", _("Name")), *_COMMENT),
            may=_may_groups, why=_ALLOCATE, icon="plus",
        ),
    ),
    (
        Act("edit", _("Edit"), _("Edit group"), "PUT", _GROUP, _COMMENT, ("groupid",), may=_may_groups,
        why=_ALLOCATE),
        Act(
            "remove", _("Remove"), _("Remove group"), "DELETE", _GROUP, (), ("groupid",), dangerous=True,
            lead=_("The group's permissions are removed. Its users are kept."), may=_may_groups, why=_ALLOCATE,
        ),
    ),
)  # fmt: skip
