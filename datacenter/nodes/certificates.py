"""A node's Certificates page: its certificates, and the domains for which it orders one through ACME."""

from __future__ import annotations

import contextlib
import re
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import Conflict
from cluster.formats.key_values import read_property_string
from datacenter.api import internal_call
from datacenter.api.hosts import acme
from datacenter.nodes import tables
from datacenter.nodes.options import CONFIG
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog, OpenTask
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

CUSTOM_FILE, CUSTOM = "pveproxy-ssl.pem", "/nodes/{node}/certificates/custom"
DOMAIN_KEYS = tuple(f"acmedomain{number}" for number in range(6))


def _properties(text: str, default_key: str) -> dict[str, str]:
    with contextlib.suppress(ValueError):
        return read_property_string(text, default_key)
    return {default_key: text} if text else {}


def _property_string(values: Values) -> str:
    return ",".join(f"{key}={value}" for key, value in values.items() if value)


async def _config(request: Any) -> tuple[Values, dict[str, str]]:
    """The node's config, and the properties of its `acme` key."""
    config = await tables.read(request, "config") or {}
    return config, {"account": "default"} | _properties(config.get("acme", ""), "account")


async def _domains(request: Any) -> list[dict[str, Any]]:
    config, general = await _config(request)
    rows = [{"key": "acme", "domain": each} for each in general.get("domains", "").split(";") if each]
    rows += [{**_properties(config[key], "domain"), "key": key} for key in DOMAIN_KEYS if key in config]
    return [{"domain": "", "plugin": "standalone", "account": general["account"], **row} for row in rows]


async def _certificates(request: Any) -> list[dict[str, Any]]:
    names = {each["domain"] for each in await _domains(request)}
    return [
        {
            **row,
            "node": tables.node_of(request),
            "is_acme": row["filename"] == CUSTOM_FILE and not names.isdisjoint(row["san"]),
            "issuer": re.sub(r",OU=[0-9a-f-]{36}", "", row["issuer"]),  # the cluster CA's random ID
            "names": ",".join(row["san"]),
            "print": {"template": "nodes/_fingerprint.html", "text": row["fingerprint"]},
        }
        for row in await tables.read(request, "certificates/info") or ()
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    accounts, plugins = [await internal_call.ask(request, "GET", path) for path in (acme.ACCOUNTS, acme.PLUGINS)]
    dns = ((each["plugin"], f"DNS-01 ({each['plugin']})") for each in plugins if each["type"] == "dns")
    return {"accounts": tuple((each["name"],) * 2 for each in accounts), "plugins": (("standalone", "HTTP-01"), *dns)}


async def _account(request: Any, _values: Values) -> Values:
    return {"account": (await _config(request))[1]["account"]}


async def _save(request: Any, values: dict[str, Any]) -> None:
    """Adds, edits or removes a domain. `domain` is its previous name, and `name` the new one."""
    config, general = await _config(request)
    before = next((row for row in await _domains(request) if row["domain"] == values.get("domain")), {})
    general["account"] = values.get("account", general["account"])
    if before.get("key") == "acme":
        general["domains"] = ";".join(each for each in general["domains"].split(";") if each != before["domain"])
    changes = {"acme": _property_string(general)}
    keys = [key for key in DOMAIN_KEYS if key == before.get("key")] or [key for key in DOMAIN_KEYS if key not in config]
    if keys:
        settings = {"domain": values.get("name"), "plugin": values.get("plugin"), "alias": values.get("alias")}
        changes[keys[0]] = _property_string(settings)
    elif "name" in values:
        raise Conflict(gettext("A node can have at most six ACME domains."))
    await internal_call.ask(request, "PUT", CONFIG, {"node": values["node"], "digest": config.get("digest"), **changes})
    del request.node_results["config"]


async def _named(_request: Any, row: Values) -> Values:
    return {"name": row["domain"]}


CERTIFICATES = TableView(
    "certificates",
    _("Certificates"),
    (
        Column("filename", _("File"), "name"),
        Column("names", _("Names"), "tags"),
        Column("issuer", _("Issuer"), "name"),
        Column("notafter", _("Valid until"), "datetime"),
        Column("print", _("Fingerprint"), "template"),
    ),
    _certificates,
    EmptyState("lock", _("No certificates")),
    actions=(
        Action(
            "upload",
            _("Upload certificate"),
            ApiCall("POST", CUSTOM, fixed={"force": "1"}),
            (
                Field("certificates", _("Certificate chain (PEM)"), "textarea", required=True),
                Field("key", _("Private key (PEM)"), "textarea", optional=True),
            ),
            dialog=Dialog(intro=_("The new certificate replaces any custom certificate of this node.")),
            button=Button("upload"),
            guard=tables.MODIFY_NODE,
        ),
    ),
    row_actions=(
        Action(
            "renew",
            _("Renew"),
            ApiCall("PUT", acme.CERTIFICATE, fixed={"force": "1"}),
            title=_("Renew certificate"),
            dialog=Dialog(intro=_("The certificate is also renewed automatically before it expires.")),
            applies=lambda row: row["is_acme"],
            on_success=OpenTask(),
            guard=tables.MODIFY_NODE,
        ),
        Action(
            "revoke",
            _("Revoke"),
            ApiCall("DELETE", acme.CERTIFICATE),
            title=_("Revoke certificate"),
            dialog=Dialog(intro=_("The node returns to the cluster's certificate.")),
            dangerous=True,
            applies=lambda row: row["is_acme"],
            on_success=OpenTask(),
            guard=tables.MODIFY_NODE,
        ),
        Action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", CUSTOM),
            title=_("Delete certificate"),
            dialog=Dialog(intro=_("The node returns to the cluster's certificate.")),
            dangerous=True,
            applies=lambda row: row["filename"] == CUSTOM_FILE,
            guard=tables.MODIFY_NODE,
        ),
    ),
    notes=Notes(tables.notes),
)
_ADD = Action(
    "add",
    _("Add domain"),
    ApiCall("PUT", CONFIG),
    (
        Field("name", _("Domain"), placeholder="node1.example.com", required=True, parameter=" ".join(DOMAIN_KEYS)),
        Field("plugin", _("Challenge"), "choice", choices="plugins", hint=_("HTTP-01 needs port 80 of this node.")),
        Field(
            "account",
            _("ACME account"),
            "choice",
            choices="accounts",
            required=True,
            hint=_("All domains of a node use one account. Register it under Datacenter → Options → ACME."),
        ),
        Field("alias", _("DNS alias"), hint=_("The domain to which _acme-challenge is delegated."), layout=ADVANCED),
    ),
    button=Button("plus"),
    dialog=Dialog(load=_account),
    run=_save,
    guard=MODIFY_CLUSTER,
)
DOMAINS = TableView(
    "acme",
    _("ACME domains"),
    (
        Column("domain", _("Domain"), "name"),
        Column("plugin", _("Plugin"), "name"),
        Column("account", _("ACME account"), "name"),
    ),
    _domains,
    EmptyState(
        "shield", _("No ACME domains"), _("Add a domain to get a trusted certificate, for example from Let's Encrypt.")
    ),
    actions=(
        _ADD,
        Action(
            "order",
            _("Order certificate"),
            ApiCall("POST", acme.CERTIFICATE, fixed={"force": "1"}),
            dialog=Dialog(intro=_("The new certificate replaces any custom certificate of this node.")),
            button=Button(visible=bool),
            on_success=OpenTask(),
            guard=tables.MODIFY_NODE,
        ),
    ),
    row_actions=(
        replace(
            _ADD,
            name="edit",
            label=_("Edit"),
            title=_("Edit domain"),
            keys=("domain",),
            dialog=replace(_ADD.dialog, load=_named),
        ),
        Action(
            "remove",
            _("Remove"),
            ApiCall("PUT", CONFIG),
            title=_("Remove domain"),
            keys=("domain",),
            dangerous=True,
            run=_save,
            guard=MODIFY_CLUSTER,
        ),
    ),
    choices=_choices,
)
