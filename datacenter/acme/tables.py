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
from datacenter.api import internal_call
from datacenter.api.hosts import acme
from datacenter.api.permission import ROOT
from datacenter.pages import fragment, needs
from datacenter.session.page import page
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, OpenTask
from datacenter.sheets.fields import ADVANCED, INLINE, Field, Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView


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
ACCOUNTS = TableView(
    "accounts",
    _("Accounts"),
    (
        Column("name", _("Name"), "name"),
        Column("contact", _("Email"), "tags"),
        Column("directory", _("Directory URL"), "name"),
    ),
    _accounts,
    EmptyState(
        "shield", _("No ACME accounts"), _("Register an account, then add a domain on each node's Certificates page.")
    ),
    actions=(
        Action(
            "register",
            _("Register account"),
            ApiCall("POST", acme.ACCOUNTS, convert=_registration),
            (
                Field("name", _("Name"), value="default", required=True),
                _CONTACT,
                Field("ca", _("Certificate authority"), "choice", choices=_AUTHORITIES, required=True),
                Field("directory", _("Directory URL"), when=("ca", "custom"), required=True),
                Field("terms", "", "custom"),
                Field("tos_url", "", "custom"),
                Field("eab-kid", _("EAB key ID"), layout=ADVANCED),
                Field("eab-hmac-key", _("EAB key"), "password", layout=ADVANCED),
            ),
            button=Button("plus"),
            dialog=Dialog(template="acme/_register.html"),
            on_success=OpenTask(),
        ),
    ),
    row_actions=(
        Action(
            "edit",
            _("Edit"),
            ApiCall("PUT", acme.ACCOUNT),
            (_CONTACT,),
            ("name",),
            title=_("Edit account"),
            on_success=OpenTask(),
        ),
        Action(
            "deactivate",
            _("Deactivate"),
            ApiCall("DELETE", acme.ACCOUNT),
            (Field("force", _("Delete even if the certificate authority does not respond"), "check"),),
            ("name",),
            title=_("Deactivate account"),
            dialog=Dialog(intro=_("This cannot be undone. Issued certificates stay valid.")),
            dangerous=True,
            on_success=OpenTask(),
        ),
    ),
)
_RFC_2136, _HOOK = ("api", "nsupdate"), ("api", "hook")
_API = Field("api", _("Method"), "choice", choices=(("nsupdate", "RFC 2136"), ("hook", _("Hook script"))))
_SETTINGS = (
    Field("NSUPDATE_SERVER", _("Server"), when=_RFC_2136, required=True, layout=INLINE),
    Field("NSUPDATE_SERVER_PORT", _("Port"), "number", placeholder="53", when=_RFC_2136, layout=INLINE),
    Field("NSUPDATE_ZONE", _("Zone"), placeholder=_("auto"), when=_RFC_2136),
    Field("NSUPDATE_KEY_NAME", _("TSIG key name"), when=_RFC_2136, layout=INLINE),
    Field("NSUPDATE_KEY_ALGORITHM", _("Algorithm"), placeholder="hmac-sha256", when=_RFC_2136, layout=INLINE),
    Field("NSUPDATE_KEY_SECRET", _("TSIG secret"), "password", when=_RFC_2136),
    Field(
        "HOOK",
        _("Path"),
        hint=_("The script's arguments are add or remove, the record's name and its value."),
        when=_HOOK,
        required=True,
    ),
    Field("variables", _("Environment variables"), "textarea", placeholder="KEY=value", when=_HOOK),
)
_DELAY = Field("validation-delay", _("Validation delay (seconds)"), "number", value=30, required=True)
PLUGINS = TableView(
    "plugins",
    _("DNS plugins"),
    (Column("id", _("Name"), "name"), Column("api", _("Method"), "name"), Column(_DELAY.name, _DELAY.label)),
    _plugins,
    EmptyState(
        "network",
        _("No DNS plugins"),
        _("A plugin validates domains whose port 80 the certificate authority cannot reach."),
    ),
    actions=(
        Action(
            "add",
            _("Add plugin"),
            ApiCall("POST", acme.PLUGINS, fixed={"type": "dns"}, convert=_plugin),
            (Field("id", _("Name"), required=True), _API, *_SETTINGS, _DELAY),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        Action(
            "edit",
            _("Edit"),
            ApiCall("PUT", acme.PLUGIN, convert=_plugin),
            (
                _DELAY,
                Field("replace", _("Replace the stored settings"), "check"),
                replace(_API, when=("replace", "1")),
                *_SETTINGS,
            ),
            ("id",),
            title=_("Edit plugin"),
        ),
        Action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", acme.PLUGIN),
            title=_("Remove plugin"),
            keys=("id",),
            dangerous=True,
        ),
    ),
)
PAGE = TablePage("acme", "ACME", (ACCOUNTS, PLUGINS))
