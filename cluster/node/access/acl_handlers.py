"""Handlers and permission checks for groups, roles, ACLs and effective permissions."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access import delegation, edits
from cluster.access.names import clean_path, split_token
from cluster.access.privileges import BUILT_IN
from cluster.control import access_requests as requests
from cluster.errors import Forbidden, InvalidInput
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights, acl_row, as_flags
from cluster.node.access.user_checks import GROUPS
from cluster.node.dispatch import handles
from cluster.store_files import advance_grants, trash_rights

SEES_GROUPS = frozenset({"User.Modify", "Sys.Audit", "Group.Allocate"})

_may_change_groups = require.privilege("Group.Allocate", GROUPS)
_may_change_roles = require.privilege("Sys.Modify", "/access")


def _may_read_group(rights: Rights, request: requests.GroupShow) -> None:
    rights.demand_active(request.user)
    if not rights.held(request.user, GROUPS).keys() & {"Sys.Audit", "Group.Allocate"}:
        rights.demand(request.user, f"{GROUPS}/{request.groupid}", "Sys.Audit", "Group.Allocate", one_is_enough=True)


def _may_change_acl(rights: Rights, request: requests.AclChange) -> None:
    path = clean_path(request.path)
    held = rights.held(request.user, path)
    if not delegation.may_edit(held, path):
        raise Forbidden(Message("Permission check failed ({path}, {names})", path=path, names=delegation.MODIFY))
    if delegation.MODIFY not in held or rights.is_separated(request.user):
        propagate = request.propagate and not request.delete
        for role in request.roles:
            delegation.check_role(held, path, role[:64], rights.privileges_of(role), propagate=propagate)


def may_read_permissions(rights: Rights, request: requests.Permissions | requests.PermissionReasons) -> None:
    rights.demand_active(request.user)
    subject = request.userid or request.user
    if subject != request.user and split_token(subject)[0] != request.user:
        rights.demand(request.user, "/access", "Sys.Audit")


@dataclass(frozen=True)
class AclHandlers:
    directory: Directory
    rights: Rights

    @handles(requests.GroupList, require.active_user)
    async def list_groups(self, request: requests.GroupList) -> list[requests.GroupRow]:
        rows = []
        for name, group in sorted(self.directory.users().groups.items()):
            if SEES_GROUPS & self.rights.held(request.user, f"{GROUPS}/{name}").keys():
                row = requests.GroupRow(groupid=name, users=",".join(sorted(group.users)))
                rows.append(row | {"comment": group.comment} if group.comment else row)
        return rows

    @handles(requests.GroupShow, _may_read_group)
    async def get_group(self, request: requests.GroupShow) -> requests.GroupShown:
        group = edits.group(self.directory.users(), request.groupid)
        shown = requests.GroupShown(members=sorted(group.users))
        return shown | {"comment": group.comment} if group.comment else shown

    @handles(requests.GroupAdd, _may_change_groups)
    async def add_group(self, request: requests.GroupAdd) -> None:
        await self.directory.change(
            lambda draft: edits.add_group(draft.users, request.groupid, request.comment), user=request.user
        )

    @handles(requests.GroupChange, _may_change_groups)
    async def change_group(self, request: requests.GroupChange) -> None:
        def edit(draft: Draft) -> None:
            group = edits.group(draft.users, request.groupid)
            group.comment = group.comment if request.comment is None else request.comment

        await self.directory.change(edit, user=request.user)

    @handles(requests.GroupRemove, _may_change_groups)
    async def remove_group(self, request: requests.GroupRemove) -> None:
        await self.directory.change(lambda draft: edits.remove_group(draft.users, request.groupid), user=request.user)

    @handles(requests.RoleList, require.active_user)
    async def list_roles(self, request: requests.RoleList) -> list[requests.RoleRow]:
        return [
            {"roleid": name, "privs": ",".join(sorted(privileges)), "special": requests.flag(name in BUILT_IN)}
            for name, privileges in sorted((BUILT_IN | self.directory.users().roles).items())
        ]

    @handles(requests.RoleShow, require.active_user)
    async def get_role(self, request: requests.RoleShow) -> requests.Privileges:
        return dict.fromkeys(sorted(edits.role(self.directory.users(), request.roleid)), 1)

    @handles(requests.RoleAdd, _may_change_roles)
    async def add_role(self, request: requests.RoleAdd) -> None:
        await self.directory.change(
            lambda draft: edits.add_role(draft.users, request.roleid, request.privs), user=request.user
        )

    @handles(requests.RoleChange, _may_change_roles)
    async def change_role(self, request: requests.RoleChange) -> None:
        await self.directory.change(
            lambda draft: edits.change_role(draft.users, request.roleid, request.privs, append=request.append),
            user=request.user,
        )

    @handles(requests.RoleRemove, _may_change_roles)
    async def remove_role(self, request: requests.RoleRemove) -> None:
        await self.directory.change(lambda draft: edits.remove_role(draft.users, request.roleid), user=request.user)

    @handles(requests.AclList, require.active_user)
    async def list_acl(self, request: requests.AclList) -> list[requests.AclRow]:
        sees_all = self.rights.may(request.user, "/access", "Sys.Audit")
        return [
            acl_row(path, subject, role, propagate)
            for path, entries in sorted(self.directory.users().lists.items())
            if sees_all or delegation.may_edit(self.rights.held(request.user, path), path)
            for subject, roles in sorted(entries.items())
            for role, propagate in sorted(roles.items())
        ]

    @handles(requests.AclChange, _may_change_acl)
    async def change_acl(self, request: requests.AclChange) -> None:
        path = clean_path(request.path)
        subjects = [*request.users, *(f"@{name}" for name in request.groups), *request.tokens]
        if not subjects or not request.roles:
            reason = Message("a user, group or API token is required")
            raise InvalidInput(Message("Select a role, and a user, group or API token."), fields={"users": reason})

        def edit(draft: Draft) -> None:
            if request.delete:
                records = trash_rights.revoked(draft.tree, draft.users, path, subjects, request.roles, request.user)
                for file, record in records.items():
                    draft.put(file, record)
                edits.revoke(draft.users, path, subjects, request.roles)
            else:
                edits.grant(draft.users, path, subjects, request.roles, request.propagate)
            if not self.rights.may(request.user, path, delegation.MODIFY):
                delegation.check_effect(self.directory.users(), draft.users, request.user, path, subjects)
            noted = advance_grants.noted(draft.tree, draft.users, path, subjects, request.roles, request.user)
            for file, data in noted.items():
                draft.put(file, data)

        # Revoking can split a line of the file, and so make it larger.
        await self.directory.change(edit, user=request.user, essential=request.delete)

    @handles(requests.HeldRights, require.no_user)
    async def held(self, request: requests.HeldRights) -> requests.Privileges:
        if request.every_guest:
            return as_flags(self.rights.held_on_every_guest(request.user))
        return as_flags(self.rights.held(request.user, request.path))

    @handles(requests.Permissions, may_read_permissions)
    async def permissions(self, request: requests.Permissions) -> list[requests.PathPrivileges]:
        subject = request.userid or request.user
        if not request.path:
            return self.rights.everywhere(subject)
        path = clean_path(request.path)
        return [{"paths": [path], "privs": as_flags(self.rights.held(subject, path))}]

    @handles(requests.PermissionReasons, may_read_permissions)
    async def reasons(self, request: requests.PermissionReasons) -> list[requests.ReasonRow]:
        return self.rights.reasons(request.userid or request.user)
