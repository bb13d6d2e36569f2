"""/access/groups, /access/roles, /access/acl and /access/permissions: who may what, and in what words."""

from __future__ import annotations

from typing import Literal

from msgspec import UNSET, UnsetType

from cluster.control import access_requests as ask
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within, perm
from datacenter.api.types import AuthId, AuthIdList, Flag, GroupName, NameList, ObjectPath, RoleName, Text


class OneGroup(Parameters, kw_only=True):
    groupid: GroupName


class NewGroup(OneGroup, kw_only=True):
    comment: Text = ""


class ChangedGroup(OneGroup, kw_only=True):
    comment: Text | None = None


class GroupRow(Row, kw_only=True):
    groupid: str
    comment: str | UnsetType = UNSET
    users: str


class GroupShown(Row, kw_only=True):
    comment: str | UnsetType = UNSET
    members: list[str]


class OneRole(Parameters, kw_only=True):
    roleid: RoleName


class NewRole(OneRole, kw_only=True):
    privs: NameList = ""


class ChangedRole(OneRole, kw_only=True):
    privs: NameList
    append: bool = False


class RoleRow(Row, kw_only=True):
    roleid: str
    privs: str
    special: Flag


class AclRow(Row, kw_only=True):
    path: str
    type: Literal["user", "group", "token"]
    ugid: str
    roleid: str
    propagate: Flag


class ChangedAcl(Parameters, kw_only=True):
    path: ObjectPath
    roles: NameList
    users: AuthIdList = ""
    groups: NameList = ""
    tokens: AuthIdList = ""
    propagate: bool = True
    delete: bool = False


class Grant(Row, kw_only=True):
    path: str
    type: Literal["user", "group", "token"]
    ugid: str
    roleid: str
    propagate: Flag


class ReasonRow(Row, kw_only=True):
    path: str
    privs: dict[str, Flag]
    grants: list[Grant]


class WhoseReasons(Parameters, kw_only=True):
    userid: AuthId | None = None


class WhoseRights(Parameters, kw_only=True):
    userid: AuthId | None = None
    path: ObjectPath | None = None


async def permissions(call: Call, asked: WhoseRights) -> dict[str, dict[str, int]]:
    rows = await gateway.call(ask.Permissions(call.user, asked.userid, asked.path))
    return {path: row["privs"] for row in rows for path in row["paths"]}


_GROUPS = perm("/access/groups", "Group.Allocate")
_ROLES = perm("/access", "Sys.Modify")

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/groups", "List the groups visible to the caller.", asks(ask.GroupList), SIGNED_IN, NoParameters,
        list[GroupRow],
    ),
    Endpoint("POST", "/access/groups", "Create a group.", asks(ask.GroupAdd), _GROUPS, NewGroup),
    Endpoint(
        "GET", "/access/groups/{groupid}", "Get a group and its members.", asks(ask.GroupShow),
        perm("/access/groups/{groupid}", "Sys.Audit", "Group.Allocate", any=True), OneGroup, GroupShown,
    ),
    Endpoint("PUT", "/access/groups/{groupid}", "Update a group.", asks(ask.GroupChange), _GROUPS, ChangedGroup),
    Endpoint(
        "DELETE", "/access/groups/{groupid}", "Delete a group and its permissions.", asks(ask.GroupRemove), _GROUPS,
        OneGroup,
    ),
    Endpoint("GET", "/access/roles", "List the roles.", asks(ask.RoleList), SIGNED_IN, NoParameters, list[RoleRow]),
    Endpoint("POST", "/access/roles", "Create a role.", asks(ask.RoleAdd), _ROLES, NewRole),
    Endpoint(
        "GET", "/access/roles/{roleid}", "Get the privileges of a role.", asks(ask.RoleShow), SIGNED_IN, OneRole,
        dict[str, Flag],
    ),
    Endpoint("PUT", "/access/roles/{roleid}", "Update a role.", asks(ask.RoleChange), _ROLES, ChangedRole),
    Endpoint(
        "DELETE", "/access/roles/{roleid}", "Delete a role that is not in use.", asks(ask.RoleRemove), _ROLES, OneRole
    ),
    Endpoint(
        "GET", "/access/acl", "List the ACL entries visible to the caller.", asks(ask.AclList), SIGNED_IN,
        NoParameters, list[AclRow],
    ),
    Endpoint(
        "PUT", "/access/acl", "Grant or revoke roles on a path.", asks(ask.AclChange),
        Within(
            "Permissions.Modify on the path. Alternatively, Datastore.Allocate below /storage, VM.Allocate below"
        " /vms or Pool.Allocate below /pool, limited to roles whose privileges the caller holds."
        ), ChangedAcl,
    ),
    Endpoint(
        "GET", "/access/permissions", "Get the effective permissions of a user or API token, by path.", permissions,
        Within("Users can query themselves and their own API tokens. Querying others requires Sys.Audit on /access."),
        WhoseRights, dict[str, dict[str, Flag]],
    ),
    Endpoint(
        "GET", "/access/reasons",
        "List the effective permissions of a user or API token by path, with the ACL entries that grant them."
        " Specific to Quire.", asks(ask.PermissionReasons),
        Within("Users can query themselves and their own API tokens. Querying others requires Sys.Audit on /access."),
        WhoseReasons, list[ReasonRow],
    ),
)  # fmt: skip
