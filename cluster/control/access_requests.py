"""Requests about users, API tokens, groups, roles and ACLs.

`user` is the caller: a user, or a token `user@realm!name`. Fields are named as in the REST API. `confirmation_password`
is the caller's own password, and `in_browser` is set if the request comes from a browser session.
"""

from __future__ import annotations

from typing import Annotated, Literal, NotRequired, TypedDict

from msgspec import Meta

from cluster.control.request import Request
from cluster.secret import Secret

Flag = Literal[0, 1]
Privileges = dict[str, Flag]  # 1 if the privilege propagates
FactorLocks = TypedDict("FactorLocks", {"totp-locked": Flag, "tfa-locked-until": int}, total=False)
NewSecret = TypedDict("NewSecret", {"full-tokenid": str, "value": str}, total=False)


def flag(value: object) -> Flag:
    return 1 if value else 0


class Identity(TypedDict):
    username: str


class AclRow(TypedDict):
    path: str
    type: Literal["user", "group", "token"]
    ugid: str
    roleid: str
    propagate: Flag


class PathPrivileges(TypedDict):
    paths: list[str]  # thousands of guests in one pool are one row
    privs: Privileges


class ReasonRow(TypedDict):
    path: str
    privs: Privileges
    grants: list[AclRow]


class TokenInfo(TypedDict):
    expire: int
    privsep: Flag
    comment: NotRequired[str]


class TokenRow(TokenInfo):
    tokenid: str


class TokenChanged(TokenInfo, NewSecret):
    """Includes the token's ID and secret only if the secret was regenerated."""


TokenMade = TypedDict("TokenMade", {"full-tokenid": str, "info": TokenInfo, "value": str})


class UserFacts(TypedDict):
    enable: Flag
    expire: Annotated[int, Meta(description="Expiration time as a Unix timestamp; 0 means no expiration.")]
    firstname: NotRequired[str]
    lastname: NotRequired[str]
    email: NotRequired[str]
    comment: NotRequired[str]
    keys: NotRequired[str]


UserDetails = TypedDict("UserDetails", {"realm-type": str, "groups": str, "tokens": list[TokenRow]}, total=False)


class UserRow(UserFacts, UserDetails, FactorLocks):
    userid: str


class UserShown(UserFacts):
    groups: list[str]
    tokens: dict[str, TokenInfo]


class GroupRow(TypedDict):
    groupid: str
    comment: NotRequired[str]
    users: str


class GroupShown(TypedDict):
    comment: NotRequired[str]
    members: list[str]


class RoleRow(TypedDict):
    roleid: str
    privs: str
    special: Flag


class CheckToken(Request[Identity], tag="access.check-token"):
    """`token` is `user@realm!name=value`, as in the Authorization header."""

    token: Secret


class HeldRights(Request[Privileges], tag="access.held", omit_defaults=True):
    """With `every_guest`, the privileges that hold on all guests, whatever `path` is."""

    user: str
    path: str
    every_guest: bool = False


class Permissions(Request[list[PathPrivileges]], tag="access.permissions"):
    """The privileges of `userid` (default: the caller) on `path`, or on every path where they can differ."""

    user: str
    userid: str | None = None
    path: str | None = None


class PermissionReasons(Request[list[ReasonRow]], tag="access.reasons"):
    user: str
    userid: str | None = None


class UserList(Request[list[UserRow]], tag="access.users"):
    user: str
    enabled: bool | None = None
    full: bool = False


class UserShow(Request[UserShown], tag="access.user"):
    user: str
    userid: str


class UserAdd(Request[None], tag="access.user-add"):
    user: str
    userid: str
    password: Secret | None = None
    enable: bool = True
    expire: int = 0
    firstname: str = ""
    lastname: str = ""
    email: str = ""
    comment: str = ""
    keys: str = ""
    groups: list[str] = []


class UserChange(Request[None], tag="access.user-change"):
    user: str
    userid: str
    enable: bool | None = None
    expire: int | None = None
    firstname: str | None = None
    lastname: str | None = None
    email: str | None = None
    comment: str | None = None
    keys: str | None = None
    groups: list[str] | None = None
    append: bool = False


class UserRemove(Request[None], tag="access.user-remove"):
    user: str
    userid: str


class PasswordChange(Request[None], tag="access.password"):
    user: str
    userid: str
    password: Secret
    confirmation_password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class TokenList(Request[list[TokenRow]], tag="access.tokens"):
    user: str
    userid: str


class TokenShow(Request[TokenInfo], tag="access.token"):
    user: str
    userid: str
    tokenid: str


class TokenAdd(Request[TokenMade], tag="access.token-add"):
    user: str
    userid: str
    tokenid: str
    expire: int = 0
    privsep: bool = True
    comment: str = ""
    confirmation_password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class TokenChange(Request[TokenChanged], tag="access.token-change"):
    user: str
    userid: str
    tokenid: str
    expire: int | None = None
    privsep: bool | None = None
    comment: str | None = None
    regenerate: bool = False
    delete: list[str] = []
    confirmation_password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class TokenRemove(Request[None], tag="access.token-remove"):
    user: str
    userid: str
    tokenid: str


class GroupList(Request[list[GroupRow]], tag="access.groups"):
    user: str


class GroupShow(Request[GroupShown], tag="access.group"):
    user: str
    groupid: str


class GroupAdd(Request[None], tag="access.group-add"):
    user: str
    groupid: str
    comment: str = ""


class GroupChange(Request[None], tag="access.group-change"):
    user: str
    groupid: str
    comment: str | None = None


class GroupRemove(Request[None], tag="access.group-remove"):
    user: str
    groupid: str


class RoleList(Request[list[RoleRow]], tag="access.roles"):
    user: str


class RoleShow(Request[Privileges], tag="access.role"):
    user: str
    roleid: str


class RoleAdd(Request[None], tag="access.role-add"):
    user: str
    roleid: str
    privs: list[str] = []


class RoleChange(Request[None], tag="access.role-change"):
    user: str
    roleid: str
    privs: list[str]
    append: bool = False


class RoleRemove(Request[None], tag="access.role-remove"):
    user: str
    roleid: str


class AclList(Request[list[AclRow]], tag="access.acl"):
    user: str


class AclChange(Request[None], tag="access.acl-change"):
    """Grants `roles` on `path`, or revokes them if `delete` is set. Groups are named without the @."""

    user: str
    path: str
    roles: list[str]
    users: list[str] = []
    groups: list[str] = []
    tokens: list[str] = []
    propagate: bool = True
    delete: bool = False
