"""The page Datacenter → Backup and its dialogs; a backup's files; the drill's photograph."""

from __future__ import annotations

import base64
from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster import codec
from cluster.control.backup_requests import FILE_WARNINGS
from cluster.deadline import time_limit
from cluster.errors import Busy, QuireError
from datacenter.api import attachments, internal_call
from datacenter.backups import archives, guests, jobs, week
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.page import TablePage

PAGE = TablePage(
    "backup", _("Backup"),
    (jobs.JOBS, guests.GUESTS, archives.ARCHIVES, week.WEEK), reload_on="@machines",
    above={"guests": (jobs.DRILL,)},
)  # fmt: skip
OF_ONE_BACKUP = replace(archives.ARCHIVES, row_actions=archives.ACTIONS)
FILES_SHOWN = 1000
VOLUME_WARNINGS = ("unclean", "incomplete", "damaged")  # shown once above a directory
PROGRESS_AFTER_S = 1.0
NO_PICTURE = b'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 4 3"/>'


@require_http_methods(["GET", "POST"])
@page
async def action(request: Any, name: str, action: str) -> HttpResponse:
    """Guests' own pages open these too; who may is for the API to say."""
    if name != OF_ONE_BACKUP.name:
        return await PAGE.dialog(request, name, action)
    address = PAGE.url_of(name)
    return await views.dialog(request, OF_ONE_BACKUP, action, address, close_only=True)


@require_GET
@page
async def files(request: Any) -> HttpResponse:
    """One folder of a backup. `filepath` is in base64, as the API tells it: a name need not be text."""
    asked = {name: request.GET.get(name, "") for name in (*archives.KEYS, "filepath")}
    asked["storage"] = asked["volume"].partition(":")[0]
    context: dict[str, Any] = {"asked": asked, "steps": _steps(asked["filepath"])}
    try:
        async with time_limit(None if "waiting" in request.GET else PROGRESS_AFTER_S):
            told = await internal_call.ask(request, "GET", "/nodes/{node}/storage/{storage}/file-restore/list", asked)
    except TimeoutError:
        return fragment(request, "backups/_folder.html", is_busy=True, **context)
    except QuireError as error:
        is_busy = isinstance(error, Busy) or attachments.is_pending(error)
        return fragment(request, "backups/_folder.html", error=error, is_busy=is_busy, **context)
    entries = sorted(codec.to_builtins(told), key=lambda each: (each["leaf"], each["text"].lower()))
    for entry in entries:
        if len(context["steps"]) > 1 and entry.get("warning") in VOLUME_WARNINGS:
            context["warning"] = FILE_WARNINGS[entry.pop("warning")]
        entry["warning"] = FILE_WARNINGS.get(entry.get("warning"))
    more = max(0, len(entries) - FILES_SHOWN)
    return fragment(request, "backups/_folder.html", entries=entries[:FILES_SHOWN], more=more, **context)


def _steps(filepath: str) -> list[dict[str, str]]:
    """The folders that lead there, itself the last."""
    try:
        names = [each for each in base64.b64decode("" if filepath == "/" else filepath).split(b"/") if each]
    except ValueError:
        names = []
    return [
        {"text": name.decode(errors="replace"), "filepath": base64.b64encode(b"/" + b"/".join(names[:depth])).decode()}
        for depth, name in enumerate(names, 1)
    ]


@require_GET
@page
async def picture(request: Any) -> HttpResponse:
    """Where it is not to be had an empty one keeps its place; its dialog says why."""
    asked = {name: request.GET.get(name, "") for name in ("node", "vmid")}
    try:
        told = codec.to_builtins(await internal_call.ask(request, "GET", guests.DRILL_PATH, asked))["picture"]
    except QuireError:
        told = ""
    if not told:
        return HttpResponse(NO_PICTURE, content_type="image/svg+xml")
    return HttpResponse(base64.b64decode(told), "image/png", headers={"Cache-Control": "private, max-age=86400"})
