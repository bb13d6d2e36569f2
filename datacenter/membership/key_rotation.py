"""The dialog that rotates all cluster keys."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.control.membership_requests import PlanKeyRotation, RotateKeys
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import needs
from datacenter.session.page import page
from datacenter.sheets.fields import Values

FORM = dialogs.form("membership/_rotate_keys.html", _("Rotate keys"), _("Rotate"), dangerous=True)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def rotate(request: Any) -> HttpResponse:
    user = request.quire_user.username
    if request.method == "GET":
        plan = await gateway.call(PlanKeyRotation(user))
        return await dialogs.show_form(request, FORM, plan=plan, blocked=bool(plan.obstacle))

    async def rotation(_values: Values) -> RotateKeys:
        return RotateKeys(user)

    return await dialogs.start_task(request, FORM, rotation)
