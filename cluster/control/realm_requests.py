"""Requests about authentication realms. The conventions of `access_requests.py` apply."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.control.session_requests import TicketRow
from cluster.secret import Secret


class RealmRow(TypedDict):
    realm: str
    type: str
    comment: NotRequired[str]
    default: NotRequired[Flag]
    tfa: NotRequired[str]


class RealmList(Request[list[RealmRow]], tag="access.domains"):
    """Needs no sign-in."""


class RealmShow(Request[dict[str, str | int]], tag="access.domain"):
    user: str
    realm: str


class RealmAdd(Request[None], tag="access.domain-add"):
    """`password` is the realm's bind password."""

    user: str
    realm: str
    type: str
    settings: dict[str, str] = {}
    password: Secret | None = None
    check_connection: bool = False


class RealmChange(Request[None], tag="access.domain-change"):
    user: str
    realm: str
    settings: dict[str, str] = {}
    delete: list[str] = []
    digest: str | None = None
    password: Secret | None = None
    check_connection: bool = False


class RealmRemove(Request[None], tag="access.domain-remove"):
    """The realm's users remain, but can no longer sign in."""

    user: str
    realm: str


class RealmSync(Request[TaskStarted], tag="access.domain-sync"):
    """Imports users and groups from the realm's directory server. `trial` only logs the changes."""

    user: str
    realm: str
    options: dict[str, str] = {}
    trial: bool = False


class RealmSyncJobRow(TypedDict):
    """`node`, `upid` and `status` are those of the last run, which has no status until it ends."""

    id: str
    values: dict[str, str]  # as in jobs.cfg
    next_s: int | None
    last_s: int | None
    node: str
    upid: str
    status: str


class RealmSyncJobs(Request[list[RealmSyncJobRow]], tag="access.sync-jobs"):
    user: str


class AddRealmSyncJob(Request[None], tag="access.sync-job-add"):
    user: str
    id: str
    realm: str
    values: dict[str, str] = {}


class ChangeRealmSyncJob(Request[None], tag="access.sync-job-change"):
    user: str
    id: str
    values: dict[str, str] = {}
    delete: list[str] = []


class RemoveRealmSyncJob(Request[None], tag="access.sync-job-remove"):
    user: str
    id: str


class OpenIdAddress(Request[str], tag="access.openid-address"):
    """Returns the provider's authorization URL."""

    realm: str
    redirect_url: str


class OpenIdLogin(Request[TicketRow], tag="access.openid-login"):
    """`state` and `code` are those that the provider sent to `redirect_url`."""

    state: str
    code: str
    redirect_url: str
    address: str = ""
