"""The tables of ACME accounts and DNS plugins."""

from __future__ import annotations

import base64
from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.control.acme_requests import DIRECTORIES
from cluster.errors import Conflict, QuireError, wrong_field
from datacenter.api import acme, internal_call
from datacenter.api.permission import ROOT
from datacenter.pages import fragment, needs
from datacenter.session.page import page
from datacenter.sheets.sheet import Act, Column, Field, Sheet, Values
from datacenter.sheets.tab import Room


async def _accounts(request: Any) -> list[dict[str, Any]]:
    rows = await internal_call.ask(request, "GET", acme.ACCOUNTS)
    for row in rows:
        try:
            found = await internal_call.ask(request, "GET", acme.ACCOUNT, row)
        except Conflict as error:
            found = {"directory": error.message}
        contacts = (each.removeprefix("mailto:") for each in found.get("account", {}).get("contact", ()))
        row |= {"contact": ",".join(contacts), "directory": found["directory"]}
    return list(rows)


async def _plugins(request: Any) -> list[dict[str, Any]]:
    """Without `data`, so that no secret reaches a page."""
    return [
        {"id": row["plugin"], "api": row.get("api", ""), "validation-delay": row.get("validation-delay", 30)}
        for row in await internal_call.ask(request, "GET", acme.PLUGINS, {"type": "dns"})
    ]


def _directory(values: Values) -> str:
    return str(values.get("directory", "") if values.get("ca") == "custom" else values.get("ca", "")).strip()


def _registration(values: dict[str, Any]) -> dict[str, Any]:
    if values.pop("terms") and not values["tos_url"]:
        raise wrong_field("tos_url", gettext("Accept the terms of service to register."))
    return {key: value for key, value in values.items() if key != "ca"} | {"directory": _directory(values)}


def _plugin(values: dict[str, Any]) -> dict[str, Any]:
    lines = [f'{key}="{value}"' for key, value in values.items() if key.isupper() and value]
    others = {key: value for key, value in values.items() if not key.isupper() and key not in ("variables", "replace")}
    text = "\n".join([values.get("variables", ""), *lines]).strip()
    return others | ({"data": base64.b64encode(text.encode()).decode()} if lines else {})


@require_GET
@page
@needs(ROOT)
async def terms(request: Any) -> HttpResponse:
    """Contacts a certificate authority only once the user has chosen it."""
    try:
        url = _directory(request.GET)
        meta = await internal_call.ask(request, "GET", acme.META, {"directory": url}) if url else {}
    except QuireError as error:
        return fragment(request, "acme/_terms.html", problem=error.fields.get("directory", error.message))
    tos = str(meta.get("termsOfService", ""))
    needs_binding = meta.get("externalAccountRequired")
    return fragment(
        request, "acme/_terms.html", tos=tos, is_link=tos.startswith("https://"), needs_binding=needs_binding
    )


_CONTACT = Field("contact", _("Email"), placeholder="admin@example.com", required=True)
_AUTHORITIES = (("", _("Select…")), *((url, name) for name, url in DIRECTORIES.items()), ("custom", _("Other")))
ACCOUNTS = Sheet(
    "accounts",
    _("Accounts"),
    "shield",
    (
        Column("name", _("Name"), "name"),
        Column("contact", _("Email"), "tags"),
        Column("directory", _("Directory URL"), "name"),
    ),
    _accounts,
    (_("No ACME accounts"), _("Register an account, then add a domain on each node's Certificates page.")),
    acts=(
        Act(
            "register",
            _("Register account"),
            _("Register account"),
            "POST",
            acme.ACCOUNTS,
            (
                Field("name", _("Name"), value="default", required=True),
                _CONTACT,
                Field("ca", _("Certificate authority"), "choice", choices=_AUTHORITIES, required=True),
                Field("directory", _("Directory URL"), when=("ca", "custom"), required=True),
                Field("terms", "", "asked"),
                Field("tos_url", "", "asked"),
                Field("eab-kid", _("EAB key ID"), advanced=True),
                Field("eab-hmac-key", _("EAB key"), "password", advanced=True),
            ),
            icon="plus",
            template="acme/_register.html",
            given=_registration,
            opens_task=True,
        ),
    ),
    of_row=(
        Act("edit", _("Edit"), _("Edit account"), "PUT", acme.ACCOUNT, (_CONTACT,), ("name",), opens_task=True),
        Act(
            "deactivate",
            _("Deactivate"),
            _("Deactivate account"),
            "DELETE",
            acme.ACCOUNT,
            (Field("force", _("Delete even if the certificate authority does not respond"), "check"),),
            ("name",),
            lead=_("This cannot be undone. Issued certificates stay valid."),
            dangerous=True,
            opens_task=True,
        ),
    ),
)
_RFC_2136, _HOOK = ("api", "nsupdate"), ("api", "hook")
_API = Field("api", _("Method"), "choice", choices=(("nsupdate", "RFC 2136"), ("hook", _("Hook script"))))
_SETTINGS = (
    Field("NSUPDATE_SERVER", _("Server"), when=_RFC_2136, required=True, beside=True),
    Field("NSUPDATE_SERVER_PORT", _("Port"), "number", placeholder="53", when=_RFC_2136, beside=True),
    Field("NSUPDATE_ZONE", _("Zone"), placeholder=_("auto"), when=_RFC_2136),
    Field("NSUPDATE_KEY_NAME", _("TSIG key name"), when=_RFC_2136, beside=True),
    Field("NSUPDATE_KEY_ALGORITHM", _("Algorithm"), placeholder="hmac-sha256", when=_RFC_2136, beside=True),
    Field("NSUPDATE_KEY_SECRET", _("TSIG secret"), "password", when=_RFC_2136),
    Field(
        "HOOK",
        _("Path"),
        hint=_("The script's arguments are add or remove, the record's name and its value."),
        when=_HOOK,
        required=True,
    ),
    Field("variables", _("Environment variables"), "area", placeholder="KEY=value", when=_HOOK),
)
_DELAY = Field("validation-delay", _("Validation delay (seconds)"), "number", value=30, required=True)
PLUGINS = Sheet(
    "plugins",
    _("DNS plugins"),
    "network",
    (Column("id", _("Name"), "name"), Column("api", _("Method"), "name"), Column(_DELAY.name, _DELAY.label)),
    _plugins,
    (_("No DNS plugins"), _("A plugin validates domains whose port 80 the certificate authority cannot reach.")),
    acts=(
        Act(
            "add",
            _("Add plugin"),
            _("Add plugin"),
            "POST",
            acme.PLUGINS,
            (Field("id", _("Name"), required=True), _API, *_SETTINGS, _DELAY),
            icon="plus",
            fixed={"type": "dns"},
            given=_plugin,
        ),
    ),
    of_row=(
        Act(
            "edit",
            _("Edit"),
            _("Edit plugin"),
            "PUT",
            acme.PLUGIN,
            (
                _DELAY,
                Field("replace", _("Replace the stored settings"), "check"),
                replace(_API, when=("replace", "1")),
                *_SETTINGS,
            ),
            ("id",),
            given=_plugin,
        ),
        Act("remove", _("Remove"), _("Remove plugin"), "DELETE", acme.PLUGIN, keys=("id",), dangerous=True),
    ),
)
ROOM = Room("acme", "ACME", "acme-sheet", {each.name: each for each in (ACCOUNTS, PLUGINS)})
