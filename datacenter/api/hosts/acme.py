"""/cluster/acme, and a node's ACME certificate."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec

from cluster.control import acme_requests as requests
from cluster.errors import NotFound
from cluster.message import Message
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, OpenRow, Parameters, Row
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.pass_through import asks, deletes, listed
from datacenter.api.permission import ROOT, SIGNED_IN, Within, perm
from datacenter.api.types import AcmeName, EmailList, FileDigest, Filter, HttpsUrl, NameList, OptionText, Text, WordList

ACCOUNTS, PLUGINS = "/cluster/acme/account", "/cluster/acme/plugins"
ACCOUNT, PLUGIN = f"{ACCOUNTS}/{{name}}", f"{PLUGINS}/{{id}}"
META, CERTIFICATE = "/cluster/acme/meta", "/nodes/{node}/certificates/acme/certificate"
MODIFY, MODIFY_NODE = perm("/", "Sys.Modify"), perm("/nodes/{node}", "Sys.Modify")
LOOK_UP = Within("Any signed-in user; root@pam for a custom directory.")
META_TIMEOUT_S = 40.0


class DirectoryParameters(Parameters, kw_only=True):
    directory: HttpsUrl = requests.LETS_ENCRYPT


class RegistrationParameters(DirectoryParameters, kw_only=True):
    """Giving `tos_url` accepts the terms of service."""

    name: AcmeName = "default"
    contact: EmailList
    tos_url: Text = ""
    eab_kid: Text = msgspec.field(default="", name="eab-kid")
    eab_hmac_key: Text = msgspec.field(default="", name="eab-hmac-key")


class AccountParameters(Parameters, kw_only=True):
    name: AcmeName


class ContactParameters(AccountParameters, kw_only=True):
    contact: EmailList = ""


class DeactivationParameters(AccountParameters, kw_only=True):
    force: bool = False


class AcmePluginFilters(Parameters, kw_only=True):
    type: Filter | None = None
    full: bool = False


class PluginParameters(Parameters, kw_only=True):
    id: AcmeName


class PluginSettings(PluginParameters, kw_only=True, rename="kebab"):
    """`data` is KEY=value lines in base64."""

    api: Filter | None = None
    data: OptionText | None = None
    disable: bool | None = None
    nodes: NameList | None = None
    validation_delay: Annotated[int, msgspec.Meta(ge=0, le=172800)] | None = None


class NewPluginParameters(PluginSettings, kw_only=True):
    type: Literal["dns", "standalone"]


class PluginChangeParameters(PluginSettings, kw_only=True):
    delete: WordList = ""
    digest: FileDigest = ""


class OrderParameters(NodeParameters, kw_only=True):
    force: bool = False


class AcmeAccount(OpenRow):
    name: str


class AcmePlugin(OpenRow):
    """Only root@pam gets `data`, as plain text."""

    plugin: str
    type: str


class AcmeDirectory(Row):
    name: str
    url: str


async def register(call: Call, params: RegistrationParameters) -> str:
    given: dict[str, Any] = msgspec.structs.asdict(params) | {"contact": listed(params.contact)}
    return await gateway.call(requests.RegisterAcmeAccount(**given, user=call.user))


async def terms(call: Call, params: DirectoryParameters) -> object:
    return (await gateway.call(requests.AcmeMeta(params.directory, call.user), META_TIMEOUT_S)).get("termsOfService")


async def directories(_call: Call, _params: NoParameters) -> list[AcmeDirectory]:
    return [AcmeDirectory(name=name, url=url) for name, url in requests.DIRECTORIES.items()]


async def challenge_schema(_call: Call, _params: NoParameters) -> list[dict[str, Any]]:
    def schema(variables: dict[str, str]) -> dict[str, Any]:
        return {"fields": {key: {"type": "string", "description": text} for key, text in variables.items()}}

    apis = await gateway.call(requests.AcmeApis())
    return [{"id": api, "name": api, "type": "dns", "schema": schema(each)} for api, each in apis.items()]


async def list_plugins(call: Call, params: AcmePluginFilters) -> list[dict[str, str | int]]:
    return [row for row in await gateway.call(requests.AcmePlugins(call.user)) if params.type in (None, row["type"])]


async def show_plugin(call: Call, params: PluginParameters) -> dict[str, str | int]:
    for row in await gateway.call(requests.AcmePlugins(call.user)):
        if row["plugin"] == params.id:
            return row
    raise NotFound(Message("ACME plugin '{name}' not defined", name=params.id))


async def add_plugin(call: Call, params: NewPluginParameters) -> None:
    await gateway.call(requests.SetAcmePlugin(params.id, _values(params), type=params.type, user=call.user))


async def change_plugin(call: Call, params: PluginChangeParameters) -> None:
    values = dict.fromkeys(listed(params.delete), Secret()) | _values(params)
    await gateway.call(requests.SetAcmePlugin(params.id, values, digest=params.digest, user=call.user))


def _values(params: PluginSettings) -> dict[str, Secret]:
    given = {
        "api": params.api,
        "data": params.data,
        "disable": {True: "1", False: "", None: None}[params.disable],
        "nodes": params.nodes,
        "validation-delay": params.validation_delay,
    }
    return {key: Secret(str(value)) for key, value in given.items() if value is not None}


ENDPOINTS = (
    Endpoint(
        "GET", ACCOUNTS, "List the ACME accounts.", asks(requests.AcmeAccounts), SIGNED_IN, returns=list[AcmeAccount]
    ),
    Endpoint("POST", ACCOUNTS, "Register an ACME account.", register, ROOT, RegistrationParameters, str),
    Endpoint(
        "GET", ACCOUNT, "Get an ACME account.", asks(requests.ShowAcmeAccount), ROOT, AccountParameters, dict[str, Any]
    ),
    Endpoint("PUT", ACCOUNT, "Update an ACME account.", asks(requests.UpdateAcmeAccount), ROOT, ContactParameters, str),
    Endpoint(
        "DELETE",
        ACCOUNT,
        "Deactivate and delete an ACME account.",
        asks(requests.DeactivateAcmeAccount),
        ROOT,
        DeactivationParameters,
        str,
    ),
    Endpoint(
        "GET",
        "/cluster/acme/directories",
        "List the known ACME directories.",
        directories,
        SIGNED_IN,
        returns=list[AcmeDirectory],
    ),
    Endpoint(
        "GET",
        META,
        "Get the metadata of an ACME directory.",
        asks(requests.AcmeMeta, META_TIMEOUT_S),
        LOOK_UP,
        DirectoryParameters,
        dict[str, Any],
    ),
    Endpoint(
        "GET",
        "/cluster/acme/tos",
        "Get the URL of a directory's terms.",
        terms,
        LOOK_UP,
        DirectoryParameters,
        str | None,
    ),
    Endpoint(
        "GET",
        "/cluster/acme/challenge-schema",
        "List the DNS APIs and their settings.",
        challenge_schema,
        SIGNED_IN,
        returns=list[dict[str, Any]],
    ),
    Endpoint(
        "GET", PLUGINS, "List the ACME plugins.", list_plugins, MODIFY, AcmePluginFilters, list[AcmePlugin], secret=True
    ),
    Endpoint("POST", PLUGINS, "Add an ACME plugin.", add_plugin, MODIFY, NewPluginParameters),
    Endpoint("GET", PLUGIN, "Get an ACME plugin.", show_plugin, MODIFY, PluginParameters, AcmePlugin, secret=True),
    Endpoint("PUT", PLUGIN, "Update an ACME plugin.", change_plugin, MODIFY, PluginChangeParameters),
    Endpoint("DELETE", PLUGIN, "Delete an ACME plugin.", deletes(requests.RemoveAcmePlugin), MODIFY, PluginParameters),
    Endpoint(
        "POST",
        CERTIFICATE,
        "Order a certificate for a node's ACME domains.",
        asks(requests.OrderCertificate),
        MODIFY_NODE,
        OrderParameters,
        str,
        on_node=True,
    ),
    Endpoint(
        "PUT",
        CERTIFICATE,
        "Renew a node's ACME certificate.",
        asks(requests.RenewAcmeCertificate),
        MODIFY_NODE,
        OrderParameters,
        str,
        on_node=True,
    ),
    Endpoint(
        "DELETE",
        CERTIFICATE,
        "Revoke a node's ACME certificate and revert to the cluster's certificate.",
        asks(requests.RevokeCertificate),
        MODIFY_NODE,
        NodeParameters,
        str,
        on_node=True,
    ),
)
