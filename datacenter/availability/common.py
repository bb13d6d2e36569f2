"""What the pages of high availability ask the API, once for each page, and who may change it."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.ha import PATH
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Field, Values

WHY = _("Requires Sys.Console on /.")


async def overview(request: Any) -> Any:
    if not hasattr(request, "availability"):
        request.availability = await internal_call.ask(request, "GET", f"{PATH}/status/overview")
    return request.availability


async def notes(request: Any, _own: Own) -> list[str]:
    return list(await internal_call.ask(request, "GET", f"{PATH}/notes"))


def change(name: str, label: str, title: str, call: str, fields: tuple[Field, ...] = (), **more: Any) -> Act:
    method, path = call.split()
    return Act(name, label, title, method, PATH + path, fields, **{"may": _may, "why": WHY, **more})


def _may(own: Own, _row: Values) -> bool:
    return own.holds("Sys.Console")
