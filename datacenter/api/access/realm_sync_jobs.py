"""/cluster/jobs/realm-sync: scheduled syncs of LDAP and Active Directory realms."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import UNSET, Meta, UnsetType

from cluster.control import realm_requests as requests
from cluster.errors import wrong_field
from cluster.formats.sections import is_true
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.parameter_tables import texts
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import AUDIT, Within, perm
from datacenter.api.types import Filter, Flag, Realm, RemoveVanished, Text, WordList

ALL, ONE = "/cluster/jobs/realm-sync", "/cluster/jobs/realm-sync/{id}"
MAY_SYNC = Within("Realm.AllocateUser on /access/realm/REALM, and User.Modify on /access/groups.")
SETTINGS = ("schedule", "scope", "enabled", "enable-new", "remove-vanished", "comment")
Scope = Literal["users", "groups", "both"]
Schedule = Annotated[str, Meta(min_length=1, max_length=128, description="a calendar event, like daily or mon 03:00")]


class SyncJobId(Parameters, kw_only=True):
    id: Filter


class SyncJobOptions(SyncJobId, kw_only=True, rename="kebab"):
    enabled: bool | None = None
    enable_new: bool | None = None
    remove_vanished: RemoveVanished | None = None
    comment: Text | None = None


class NewSyncJob(SyncJobOptions, kw_only=True):
    realm: Realm
    schedule: Schedule
    scope: Scope


class ChangedSyncJob(SyncJobOptions, kw_only=True):
    schedule: Schedule | None = None
    scope: Scope | None = None
    delete: WordList = ""


class RealmSyncJob(OpenRow, kw_only=True, rename="kebab"):
    """A job with its settings. `last-node`, `last-upid` and `last-status` are Quire extensions; a run that has not
    ended has no status."""

    id: str
    enabled: Flag
    realm: str
    schedule: str
    next_run: int | UnsetType = UNSET
    last_run: int | UnsetType = UNSET
    last_node: str | UnsetType = UNSET
    last_upid: str | UnsetType = UNSET
    last_status: str | UnsetType = UNSET


async def jobs(call: Call, _params: Parameters) -> list[dict[str, Any]]:
    return [_settings(each) | _runs(each) for each in await gateway.call(requests.RealmSyncJobs(call.user))]


async def job(call: Call, params: SyncJobId) -> dict[str, Any]:
    for each in await gateway.call(requests.RealmSyncJobs(call.user)):
        if each["id"] == params.id:
            return _settings(each)
    raise wrong_field("id", f"No such job '{params.id}'")


async def add(call: Call, params: NewSyncJob) -> None:
    await gateway.call(requests.AddRealmSyncJob(call.user, params.id, params.realm, texts(params, SETTINGS)))


async def change(call: Call, params: ChangedSyncJob) -> None:
    values, delete = texts(params, SETTINGS), listed(params.delete)
    await gateway.call(requests.ChangeRealmSyncJob(call.user, params.id, values, delete))


def _settings(found: requests.RealmSyncJobRow) -> dict[str, Any]:
    values = {"enabled": "1", "realm": "", "schedule": "", **found["values"], "id": found["id"], "type": "realm-sync"}
    return {key: int(is_true(value)) if key in ("enabled", "enable-new") else value for key, value in values.items()}


def _runs(found: requests.RealmSyncJobRow) -> dict[str, Any]:
    runs = {
        "next-run": found["next_s"],
        "last-run": found["last_s"],
        "last-node": found["node"],
        "last-upid": found["upid"],
        "last-status": found["status"],
    }
    return {key: value for key, value in runs.items() if value}


ENDPOINTS = (
    Endpoint("GET", ALL, "List the realm sync jobs.", jobs, AUDIT, returns=list[RealmSyncJob]),
    Endpoint("GET", ONE, "Get a realm sync job.", job, AUDIT, SyncJobId, RealmSyncJob),
    Endpoint("POST", ONE, "Create a realm sync job.", add, MAY_SYNC, NewSyncJob),
    Endpoint("PUT", ONE, "Update a realm sync job.", change, MAY_SYNC, ChangedSyncJob),
    Endpoint(
        "DELETE", ONE, "Delete a realm sync job.", asks(requests.RemoveRealmSyncJob), perm("/", "Sys.Modify"), SyncJobId
    ),
)
