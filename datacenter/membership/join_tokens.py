"""Join tokens in the Join Information dialog: list, create and revoke."""

from __future__ import annotations

import json
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods, require_POST

from cluster.control.token_requests import TokenCreate, TokenRevoke, TokenRows
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.membership.qr import qr_code
from datacenter.pages import fragment, needs
from datacenter.session.page import page

STATES = {"good": _("Valid"), "expired": _("Expired"), "used-up": _("Used up"), "revoked": _("Revoked")}


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def tokens(request: Any) -> HttpResponse:
    if request.method == "GET":
        return await _shown(request)
    try:
        made = await gateway.call(_read(request.POST, request.quire_user.username))
    except QuireError as error:
        return fragment(request, "_errors.html", status=422, error=error)
    text = made["invitation"]
    response = await _shown(request, made=made, qr=qr_code(text), cloud_init=cloud_init(text))
    response.headers["HX-Retarget"] = "#join-tokens"
    return response


@require_POST
@page
@needs(ROOT)
async def revoke(request: Any) -> HttpResponse:
    try:
        await gateway.call(TokenRevoke(name=request.POST.get("name", ""), user=request.quire_user.username))
    except QuireError as error:
        return await _shown(request, error=error)
    return await _shown(request, revoked=True)


def cloud_init(invitation: str) -> str:
    """What a new machine's first boot does; the string has only the characters of base64."""
    return f"#cloud-config\nruncmd:\n  - [pvecm, join, {invitation}]\n"


def _read(form: Any, user: str) -> TokenCreate:
    """Raises InvalidInput."""
    try:
        uses = int(form.get("uses", "1"))
    except ValueError:
        raise dialogs.invalid("uses", gettext("Enter a whole number.")) from None
    try:
        hours = float(form.get("hours", "3").replace(",", "."))
    except ValueError:
        raise dialogs.invalid("hours", gettext("Enter a number.")) from None
    return TokenCreate(name=form.get("name", "").strip(), uses=uses, hours=hours, user=user)


async def _shown(request: Any, **context: Any) -> HttpResponse:
    rows = [
        {
            **row,
            "vals": json.dumps({"name": row["name"]}),
            "state_label": gettext(STATES.get(row["state"], row["state"])),
            "level": "good" if row["state"] == "good" else "plain",
        }
        for row in await gateway.call(TokenRows())
    ]
    return fragment(request, "membership/_tokens.html", tokens=rows, **context)
