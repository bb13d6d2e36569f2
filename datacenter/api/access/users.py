"""/access/users and /access/password. The daemon checks the permissions, which depend on the user."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.control import access_requests as requests
from cluster.control.access_requests import UserRow, UserShown
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks, deletes
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.types import NameList, NewPassword, Text, TicketOrPassword, Time, UserId

OWN_OR_OVER = Within("The caller is the user, or has User.Modify on /access/groups or on one of the user's groups.")
OVER = Within("User.Modify on /access/groups or on one of the user's groups. Only root@pam can modify root@pam.")


class Listing(Parameters, kw_only=True):
    enabled: bool | None = None
    full: bool = False


class OneUser(Parameters, kw_only=True):
    userid: UserId


class NewUser(OneUser, kw_only=True):
    password: NewPassword | None = None
    enable: bool = True
    expire: Time = 0
    firstname: Text = ""
    lastname: Text = ""
    email: Text = ""
    comment: Text = ""
    keys: Text = ""
    groups: NameList = ""


class ChangedUser(OneUser, kw_only=True):
    enable: bool | None = None
    expire: Time | None = None
    firstname: Text | None = None
    lastname: Text | None = None
    email: Text | None = None
    comment: Text | None = None
    keys: Text | None = None
    groups: NameList | None = None
    append: bool = False


def confirmation() -> Any:
    """The field `confirmation_password`, for the caller's own."""
    return msgspec.field(default=None, name="confirmation-password")


class NewOwnPassword(OneUser, kw_only=True):
    password: NewPassword
    confirmation_password: TicketOrPassword | None = confirmation()


_ONE = "/access/users/{userid}"

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/users", "List the users visible to the caller.", asks(requests.UserList), SIGNED_IN, Listing,
        list[UserRow],
    ),
    Endpoint(
        "POST", "/access/users", "Create a user.", asks(requests.UserAdd),
        Within("Realm.AllocateUser on /access/realm/<realm>, and User.Modify on the groups or on /access/groups."),
        NewUser,
    ),
    Endpoint(
        "GET", _ONE, "Get a user, including groups and API tokens.", asks(requests.UserShow),
        Within("The caller is the user, or has User.Modify or Sys.Audit on /access/groups or on one of the user's"
        " groups."), OneUser, UserShown,
    ),
    Endpoint("PUT", _ONE, "Update a user.", asks(requests.UserChange), OVER, ChangedUser),
    Endpoint(
        "DELETE", _ONE, "Delete a user, including API tokens, second factors and permissions.",
        deletes(requests.UserRemove),
        Within("Realm.AllocateUser on /access/realm/<realm>, and User.Modify on /access/groups or on one of the user's"
        " groups."), OneUser,
    ),
    Endpoint(
        "PUT", "/access/password", "Set a user's password. `confirmation-password` is the caller's password.",
        asks(requests.PasswordChange),
        Within("The caller is the user, or has both Realm.AllocateUser on the user's realm and User.Modify on"
        " /access/groups or on one of the user's groups. API tokens are not allowed."), NewOwnPassword,
    ),
)  # fmt: skip
