"""What the pages of high availability ask the API, once for each page, and who may change it."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH
from datacenter.sheets.actions import Action, ApiCall, Guard
from datacenter.sheets.fields import Field
from datacenter.sheets.privileges import Privileges

GUARD = Guard(lambda privs, row: privs.holds("Sys.Console"), _("Requires Sys.Console on /."))


async def overview(request: Any) -> Any:
    if not hasattr(request, "availability"):
        request.availability = await internal_call.ask(request, "GET", f"{PATH}/status/overview")
    return request.availability


async def notes(request: Any, _privs: Privileges) -> list[str]:
    return list(await internal_call.ask(request, "GET", f"{PATH}/notes"))


def change(name: str, label: str, call: ApiCall, fields: tuple[Field, ...] = (), **more: Any) -> Action:
    return Action(name, label, call.below(PATH), fields, **{"guard": GUARD, **more})
