"""The dialogs that set up and remove the QDevice. `witness_words.py` describes its state."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.control.witness_requests import RemoveWitness, SetUpWitness
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import load_snapshot, needs
from datacenter.session.page import page
from datacenter.sheets.fields import Field, Values

TOKEN_CHARS_MAX = 2000
TOKEN = Field("invitation", _("Setup token"), "textarea", hint=_("Valid for one hour and for one cluster."))
FORCE = Field(
    "force",
    _("Set up despite the odd node count"),
    "check",
    hint=_("The QDevice then becomes a single point of failure."),
)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def set_up(request: Any) -> HttpResponse:
    cluster = (await load_snapshot()).cluster
    fields = (TOKEN, FORCE) if len(cluster.nodes) % 2 else (TOKEN,)
    action = dialogs.form("membership/_set_up_witness.html", _("Set up QDevice"), _("Set up"), *fields)
    if request.method == "GET":
        return await dialogs.show_form(request, action, cluster=cluster)

    async def setting_up(values: Values) -> SetUpWitness:
        token = values["invitation"].strip()
        if not token or len(token) > TOKEN_CHARS_MAX:
            raise dialogs.invalid("invitation", gettext("Paste the line that script/witness printed."))
        return SetUpWitness(invitation=token, force=values.get("force") == "1", user=request.quire_user.username)

    return await dialogs.start_task(request, action, setting_up)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def remove(request: Any) -> HttpResponse:
    cluster = (await load_snapshot()).cluster
    host = cluster.witness.host if cluster.witness is not None else ""
    template, confirmation = "membership/_remove_witness.html", dialogs.confirmation(host)
    action = dialogs.form(template, _("Remove QDevice"), _("Remove"), confirmation, dangerous=True)
    if request.method == "GET":
        return await dialogs.show_form(request, action, cluster=cluster)

    async def removing(values: Values) -> RemoveWitness:
        dialogs.check_confirmation(values, host)
        return RemoveWitness(user=request.quire_user.username)

    return await dialogs.start_task(request, action, removing)
