"""/access/domains: authentication realms. The list is public, because the sign-in page shows it."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta

from cluster.control import realm_requests
from cluster.control.realm_requests import RealmRow
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.parameter_tables import parameters, texts
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import PUBLIC, both, perm
from datacenter.api.types import Digest, Realm, RemoveVanished, Text, TextList, TicketOrPassword, WordList

_TEXTS = (
    "acr-values", "audiences", "base_dn", "bind_dn", "capath", "cert", "certkey", "client-id", "client-key", "comment",
    "domain", "filter", "group_dn", "group_filter", "group_name_attr", "groups-claim", "issuer-url",
    "mode", "prompt", "scopes", "server1", "server2", "sslversion", "sync-defaults-options", "sync_attributes", "tfa",
    "user_attr", "username-claim",
)  # fmt: skip
_TRUTHS = (
    "autocreate", "case-sensitive", "default", "groups-autocreate", "groups-overwrite", "query-userinfo", "secure",
    "verify",
)  # fmt: skip
CHECK_S = 45.0  # both directory servers may time out
SYNC_OPTIONS = ("scope", "remove-vanished", "enable-new", "full", "purge")
_PORT = Annotated[int, Meta(ge=1, le=65535, description="a port number from 1 to 65535")]
_OTHERS = {"port": _PORT, "group_classes": TextList, "user_classes": TextList}
_SETTINGS: dict[str, Any] = {**dict.fromkeys(_TEXTS, Text), **dict.fromkeys(_TRUTHS, bool), **_OTHERS}


class OneRealm(Parameters, kw_only=True):
    realm: Realm


class RealmUpdate(OneRealm, kw_only=True):
    delete: WordList = ""
    digest: Digest | None = None


_FIELDS = {"password": TicketOrPassword, "check-connection": bool, **_SETTINGS}
NewRealm = parameters("NewRealm", OneRealm, {"type*": Literal["ldap", "ad", "openid"], **_FIELDS})
ChangedRealm = parameters("ChangedRealm", RealmUpdate, _FIELDS)


class RealmShown(OpenRow, kw_only=True):
    type: str
    digest: str


async def add(call: Call, asked: Any) -> None:
    await gateway.call(
        realm_requests.RealmAdd(
            call.user, asked.realm, asked.type, texts(asked, _SETTINGS), asked.password, bool(asked.check_connection)
        ),
        timeout_s=CHECK_S,
    )


async def change(call: Call, asked: Any) -> None:
    wanted = realm_requests.RealmChange(
        call.user,
        asked.realm,
        texts(asked, _SETTINGS),
        listed(asked.delete),
        asked.digest,
        asked.password,
        bool(asked.check_connection),
    )
    await gateway.call(wanted, timeout_s=CHECK_S)


class SyncParameters(OneRealm, kw_only=True, rename="kebab"):
    """`full` and `purge` are what `remove-vanished` was before."""

    scope: Literal["users", "groups", "both"] | None = None
    remove_vanished: RemoveVanished | None = None
    enable_new: bool | None = None
    full: bool | None = None
    purge: bool | None = None
    dry_run: bool = False


async def sync(call: Call, asked: SyncParameters) -> str:
    options = texts(asked, SYNC_OPTIONS)
    return (await gateway.call(realm_requests.RealmSync(call.user, asked.realm, options, asked.dry_run)))["upid"]


_MAY = perm("/access/realm", "Realm.Allocate")

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET",
        "/access/domains",
        "List the authentication realms.",
        asks(realm_requests.RealmList),
        PUBLIC,
        returns=list[RealmRow],
    ),
    Endpoint("POST", "/access/domains", "Create a realm.", add, _MAY, NewRealm),
    Endpoint(
        "GET",
        "/access/domains/{realm}",
        "Get the configuration of a realm.",
        asks(realm_requests.RealmShow),
        perm("/access/realm", "Realm.Allocate", "Sys.Audit", any=True),
        OneRealm,
        RealmShown,
    ),
    Endpoint("PUT", "/access/domains/{realm}", "Update a realm.", change, _MAY, ChangedRealm),
    Endpoint("DELETE", "/access/domains/{realm}", "Delete a realm.", asks(realm_requests.RealmRemove), _MAY, OneRealm),
    Endpoint(
        "POST",
        "/access/domains/{realm}/sync",
        "Synchronize users and groups from a realm's directory in a background task.",
        sync,
        both(perm("/access/realm/{realm}", "Realm.AllocateUser"), perm("/access/groups", "User.Modify")),
        SyncParameters,
        str,
    ),
)
