"""/access/groups, /access/roles, /access/acl and /access/permissions."""

from __future__ import annotations

from cluster.control import access_requests as requests
from cluster.control.access_requests import AclRow, GroupRow, GroupShown, ReasonRow, RoleRow
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within, either, perm
from datacenter.api.types import AuthId, AuthIdList, Flag, GroupName, NameList, ObjectPath, RoleName, Text


class OneGroup(Parameters, kw_only=True):
    groupid: GroupName


class NewGroup(OneGroup, kw_only=True):
    comment: Text = ""


class ChangedGroup(OneGroup, kw_only=True):
    comment: Text | None = None


class OneRole(Parameters, kw_only=True):
    roleid: RoleName


class NewRole(OneRole, kw_only=True):
    privs: NameList = ""


class ChangedRole(OneRole, kw_only=True):
    privs: NameList = ""
    append: bool = False


class ChangedAcl(Parameters, kw_only=True):
    path: ObjectPath
    roles: NameList
    users: AuthIdList = ""
    groups: NameList = ""
    tokens: AuthIdList = ""
    propagate: bool = True
    delete: bool = False


class WhoseReasons(Parameters, kw_only=True):
    userid: AuthId | None = None


class WhoseRights(Parameters, kw_only=True):
    userid: AuthId | None = None
    path: ObjectPath | None = None


async def permissions(call: Call, asked: WhoseRights) -> dict[str, dict[str, Flag]]:
    rows = await gateway.call(requests.Permissions(call.user, asked.userid, asked.path))
    return {asked.path or path: row["privs"] for row in rows for path in row["paths"]}


_READ_GROUP = either(
    perm("/access/groups/{groupid}", "Sys.Audit", "Group.Allocate", any=True),
    perm("/access/groups", "Sys.Audit", "Group.Allocate", any=True),
)
_GROUPS = perm("/access/groups", "Group.Allocate")
_ROLES = perm("/access", "Sys.Modify")

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/groups", "List the groups visible to the caller.", asks(requests.GroupList), SIGNED_IN,
        NoParameters, list[GroupRow],
    ),
    Endpoint("POST", "/access/groups", "Create a group.", asks(requests.GroupAdd), _GROUPS, NewGroup),
    Endpoint(
        "GET", "/access/groups/{groupid}", "Get a group and its members.", asks(requests.GroupShow),
        _READ_GROUP, OneGroup, GroupShown,
    ),
    Endpoint("PUT", "/access/groups/{groupid}", "Update a group.", asks(requests.GroupChange), _GROUPS, ChangedGroup),
    Endpoint(
        "DELETE", "/access/groups/{groupid}", "Delete a group and its permissions.", asks(requests.GroupRemove),
        _GROUPS, OneGroup,
    ),
    Endpoint(
        "GET", "/access/roles", "List the roles.", asks(requests.RoleList), SIGNED_IN, NoParameters, list[RoleRow],
    ),
    Endpoint("POST", "/access/roles", "Create a role.", asks(requests.RoleAdd), _ROLES, NewRole),
    Endpoint(
        "GET", "/access/roles/{roleid}", "Get the privileges of a role.", asks(requests.RoleShow), SIGNED_IN, OneRole,
        dict[str, Flag],
    ),
    Endpoint("PUT", "/access/roles/{roleid}", "Update a role.", asks(requests.RoleChange), _ROLES, ChangedRole),
    Endpoint(
        "DELETE", "/access/roles/{roleid}", "Delete a role that is not in use.", asks(requests.RoleRemove), _ROLES,
        OneRole,
    ),
    Endpoint(
        "GET", "/access/acl", "List the ACL entries visible to the caller.", asks(requests.AclList), SIGNED_IN,
        NoParameters, list[AclRow],
    ),
    Endpoint(
        "PUT", "/access/acl", "Grant or revoke roles on a path.", asks(requests.AclChange),
        Within(
            "Permissions.Modify on the path. Alternatively, Datastore.Allocate below /storage, VM.Allocate below"
            " /vms or Pool.Allocate below /pool, except for NoAccess, and only if no user gains or loses a privilege"
            " that the caller lacks."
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
        " Specific to Quire.", asks(requests.PermissionReasons),
        Within("Users can query themselves and their own API tokens. Querying others requires Sys.Audit on /access."),
        WhoseReasons, list[ReasonRow],
    ),
)  # fmt: skip
