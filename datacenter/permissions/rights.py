"""The tables of roles and of who has which role where; and what somebody may, with the reasons."""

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
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Choices, Field
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

PATHS = ("/", "/access", "/access/groups", "/access/realm", "/nodes", "/pool", "/storage", "/vms", "/sdn", "/mapping")
SUBJECTS = {"user": _("User"), "group": _("Group"), "token": _("API token")}
FILE = "user.cfg"
NOTES_MAX = 20
ROLES_GUARD = Guard(lambda privs, row: privs.holds("Sys.Modify", "/access"), _("Requires Sys.Modify on /access."))
_GIVE = _("Requires Permissions.Modify on the path.")


async def roles(request: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = await internal_call.ask(request, "GET", "/access/roles")
    found.sort(key=lambda one: (one["special"], one["roleid"]))
    return [role | {"list": {"template": "permissions/_privileges.html", "names": role["privs"]}} for role in found]


async def _privileges(request: Any) -> dict[str, Choices]:
    every = await internal_call.ask(request, "GET", "/access/roles/{roleid}", {"roleid": "Administrator"})
    return {"privileges": tuple((one, one) for one in sorted(every))}


_PRIVILEGES = Field("privs", _("Privileges"), "multiple", choices="privileges")
_ROLE = "/access/roles/{roleid}"

_role_action = partial(Action, guard=ROLES_GUARD)
ROLES = TableView(
    "roles",
    _("Roles"),
    (
        Column("roleid", _("Role"), "name"),
        Column("special", _("Built-in"), "flag"),
        Column("list", _("Privileges"), "template"),
    ),
    roles,
    EmptyState("lock", _("No roles"), _("A role is a named set of privileges.")),
    actions=(
        _role_action(
            "add",
            _("Add role"),
            ApiCall("POST", "/access/roles"),
            (Field("roleid", _("Name")), _PRIVILEGES),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        _role_action(
            "edit",
            _("Edit"),
            ApiCall("PUT", _ROLE),
            (_PRIVILEGES,),
            ("roleid",),
            title=_("Edit role"),
            applies=lambda row: not row["special"],
        ),
        _role_action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", _ROLE),
            keys=("roleid",),
            title=_("Remove role"),
            dangerous=True,
            applies=lambda row: not row["special"],
            dialog=Dialog(intro=_("A role that is in use cannot be removed.")),
        ),
    ),
    choices=_privileges,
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


async def _notes(request: Any, privs: Privileges) -> list[str]:
    """Invalid entries, and those that a deleted guest may have left behind."""
    if not privs.holds("Sys.Audit"):
        return []
    user = request.quire_user.username
    try:
        file = await gateway.call(StoreRead(FILE, user=user))
    except NotFound:
        return []
    found = await gateway.call(StoreCheck(FILE, file["data"], user=user))
    return [each["sentence"] for each in found["warnings"][:NOTES_MAX]]


LISTS = TableView(
    "acl",
    _("Permissions"),
    (
        Column("path", _("Path"), "name"),
        Column("kind", _("Type"), "label"),
        Column("ugid", _("Name"), "name"),
        Column("roleid", _("Role"), "name"),
        Column("propagate", _("Propagate"), "flag"),
    ),
    lists,
    EmptyState(
        "lock",
        _("No permissions"),
        _("Only root@pam has access. Add a permission to grant a role to a user, group or API token."),
    ),
    actions=(
        Action(
            "add",
            _("Add permission"),
            ApiCall("PUT", "/access/acl", convert=role_given),
            (
                Field(
                    "path",
                    _("Path"),
                    hint=_("Examples: / (everything), /nodes/alpha, /vms/100"),
                    value="/",
                    suggestions="paths",
                ),
                Field("who", _("User, group or API token"), "choice", choices="subjects"),
                Field("roleid", _("Role"), "choice", choices="roles", value="PVEAuditor"),
                Field("propagate", _("Propagate"), "check", value=True),
            ),
            guard=Guard(lambda privs, row: privs.holds_within("Permissions.Modify"), _GIVE),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        Action(
            "remove",
            _("Remove"),
            ApiCall("PUT", "/access/acl", fixed={"delete": "1"}, convert=role_given),
            keys=("path", "who", "roleid"),
            title=_("Remove permission"),
            dangerous=True,
            guard=Guard(lambda privs, row: privs.holds("Permissions.Modify", row["path"]), _GIVE),
        ),
    ),
    choices=role_choices,
    notes=Notes(_notes, _("Review these entries in user.cfg:")),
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
