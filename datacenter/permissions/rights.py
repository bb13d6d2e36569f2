"""The sheets of roles and of who has which role where; and what somebody may, with the reasons."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.store_requests import StoreCheck, StoreRead
from cluster.errors import NotFound
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.permissions import bridges, people
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

PATHS = ("/", "/access", "/access/groups", "/access/realm", "/nodes", "/pool", "/storage", "/vms", "/sdn", "/mapping")
SUBJECTS = {"user": _("User"), "group": _("Group"), "token": _("API token")}
FILE = "user.cfg"
NOTES_MAX = 20
_SYS = _("Requires Sys.Modify on /access.")
_GIVE = _("Requires Permissions.Modify on the path.")


async def roles(request: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = await internal_call.ask(request, "GET", "/access/roles")
    found.sort(key=lambda one: (one["special"], one["roleid"]))
    return [role | {"list": {"template": "permissions/_privileges.html", "names": role["privs"]}} for role in found]


async def _privileges(request: Any) -> dict[str, Choices]:
    every = await internal_call.ask(request, "GET", "/access/roles/{roleid}", {"roleid": "Administrator"})
    return {"privileges": tuple((one, one) for one in sorted(every))}


def _may_roles(own: Own, _row: Values) -> bool:
    return own.holds("Sys.Modify", "/access")


_PRIVILEGES = Field("privs", _("Privileges"), "several", choices="privileges")
_ROLE = "/access/roles/{roleid}"

_role_act = partial(Act, may=_may_roles, why=_SYS)
ROLES = Sheet(
    "roles",
    _("Roles"),
    "lock",
    (
        Column("roleid", _("Role"), "name"),
        Column("special", _("Built-in"), "flag"),
        Column("list", _("Privileges"), "drawn"),
    ),
    roles,
    (_("No roles"), _("A role is a named set of privileges.")),
    (
        _role_act(
            "add",
            _("Add role"),
            _("Add role"),
            "POST",
            "/access/roles",
            (Field("roleid", _("Name")), _PRIVILEGES),
            icon="plus",
        ),
    ),
    (
        _role_act(
            "edit",
            _("Edit"),
            _("Edit role"),
            "PUT",
            _ROLE,
            (_PRIVILEGES,),
            ("roleid",),
            applies=lambda row: not row["special"],
        ),
        _role_act(
            "remove",
            _("Remove"),
            _("Remove role"),
            "DELETE",
            _ROLE,
            (),
            ("roleid",),
            dangerous=True,
            applies=lambda row: not row["special"],
            lead=_("A role that is in use cannot be removed."),
        ),
    ),
    _privileges,
)


async def lists(request: Any) -> list[dict[str, Any]]:
    found = await internal_call.ask(request, "GET", "/access/acl")
    return [{**row, "who": f"{row['type']}:{row['ugid']}", "kind": SUBJECTS[row["type"]]} for row in found]


async def role_choices(request: Any) -> dict[str, Choices]:
    users = await people.users(request)
    group, user, token = gettext("Group {name}"), gettext("User {name}"), gettext("Token {name}")
    subjects = [
        *((f"group:{one['groupid']}", group.format(name=one["groupid"])) for one in await people.groups(request)),
        *((f"user:{one['userid']}", user.format(name=one["userid"])) for one in users),
        *(
            (f"token:{one['userid']}!{each['tokenid']}", token.format(name=f"{one['userid']}!{each['tokenid']}"))
            for one in users
            for each in one.get("tokens") or ()
        ),
    ]
    return {
        "subjects": (("", _("Select…")), *subjects),
        "roles": tuple((one["roleid"], one["roleid"]) for one in await roles(request)),
        "paths": tuple((path, "") for path in (*PATHS, *await bridges.acl_paths(request))),
    }


def role_given(given: dict[str, Any]) -> dict[str, Any]:
    """Who is one choice on the page, and one of three parameters in the API."""
    kind, _, name = str(given.pop("who", "")).partition(":")
    given["roles"] = given.pop("roleid")
    return {**given, "path": given["path"] or None, **({f"{kind}s": name} if name else {})}


async def _notes(request: Any, own: Own) -> list[str]:
    """Invalid entries, and those that a deleted guest may have left behind."""
    if not own.holds("Sys.Audit"):
        return []
    user = request.quire_user.username
    try:
        file = await gateway.call(StoreRead(FILE, user=user))
    except NotFound:
        return []
    found = await gateway.call(StoreCheck(FILE, file["data"], user=user))
    return [each["sentence"] for each in found["warnings"][:NOTES_MAX]]


LISTS = Sheet(
    "acl",
    _("Permissions"),
    "lock",
    (
        Column("path", _("Path"), "name"),
        Column("kind", _("Type"), "words"),
        Column("ugid", _("Name"), "name"),
        Column("roleid", _("Role"), "name"),
        Column("propagate", _("Propagate"), "flag"),
    ),
    lists,
    (
        _("No permissions"),
        _("Only root@pam has access. Add a permission to grant a role to a user, group or API token."),
    ),
    (
        Act(
            "add",
            _("Add permission"),
            _("Add permission"),
            "PUT",
            "/access/acl",
            (
                Field(
                    "path",
                    _("Path"),
                    hint=_("Examples: / (everything), /nodes/alpha, /vms/100"),
                    value="/",
                    suggests="paths",
                ),
                Field("who", _("User, group or API token"), "choice", choices="subjects"),
                Field("roleid", _("Role"), "choice", choices="roles", value="PVEAuditor"),
                Field("propagate", _("Propagate"), "check", value=True),
            ),
            given=role_given,
            why=_GIVE,
            may=lambda own, row: own.somewhere("Permissions.Modify"),
            icon="plus",
        ),
    ),
    (
        Act(
            "remove",
            _("Remove"),
            _("Remove permission"),
            "PUT",
            "/access/acl",
            (),
            ("path", "who", "roleid"),
            dangerous=True,
            fixed={"delete": "1"},
            given=role_given,
            why=_GIVE,
            may=lambda own, row: own.holds("Permissions.Modify", row["path"]),
        ),
    ),
    role_choices,
    notes=_notes,
    noted=_("Review these entries in user.cfg:"),
)


async def reasons(request: Any, user: str) -> list[dict[str, Any]]:
    """By path: the privileges, and each role with where it was given and to whom."""
    asked = {"userid": user} if user else {}
    found = await internal_call.ask(request, "GET", "/access/reasons", asked)
    return [
        {
            **row,
            "privileges": sorted(row["privs"]),
            "here_only": sorted(name for name, below in row["privs"].items() if not below),
        }
        for row in found
    ]
