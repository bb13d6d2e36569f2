"""The page Datacenter → Backup and its dialogs; a backup's files; the drill's photograph."""

from __future__ import annotations

import base64
from dataclasses import replace
from typing import Any
from urllib.parse import quote, urlencode

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster import codec
from cluster.backup import listing
from cluster.control.backup_requests import FILE_WARNINGS
from cluster.deadline import time_limit
from cluster.errors import Busy, InvalidInput, QuireError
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
FILES = "/nodes/{node}/storage/{storage}/file-restore"
FILES_SHOWN, FILTER_FROM = 1000, 10
LARGE_HOLES_BYTES = 1 << 30  # such a file is downloaded as a tar, or its zeros could fill the user's disk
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
    """One page of a directory in a backup. `filepath` is in base64, as in the API: a name need not be text.

    With `entries`, the path and the filter field are left out, so that the user can keep typing."""
    asked = {name: request.GET.get(name, "") for name in (*archives.KEYS, "filepath")}
    selection = {name: request.GET[name] for name in ("search", "after", "before") if request.GET.get(name)}
    is_part = "entries" in request.GET
    template = "backups/_entries.html" if is_part else "backups/_folder.html"
    storage = asked["volume"].partition(":")[0]
    download = FILES.format(node=quote(asked["node"], safe=""), storage=quote(storage, safe=""))
    context: dict[str, Any] = {
        "asked": asked,
        "steps": _steps(asked["filepath"]),
        "is_part": is_part,
        "is_filtered": "search" in selection,
        "backup": urlencode({name: asked[name] for name in ("node", "volume")}),
        "folder": urlencode(asked),
        "repeated": urlencode({**request.GET.dict(), "waiting": 1}),
        "download": f"/api2/json{download}/download?{urlencode({'volume': asked['volume']})}",
    }
    try:
        async with time_limit(None if "waiting" in request.GET else PROGRESS_AFTER_S):
            entries, context["is_cut_off"] = await _entries(request, asked | {"storage": storage}, selection)
    except TimeoutError:
        return fragment(request, template, is_busy=True, **context)
    except QuireError as error:
        is_busy = isinstance(error, Busy) or attachments.is_pending(error)
        return fragment(request, template, error=error, is_busy=is_busy, **context)
    context |= _page(entries, selection)
    for entry in entries:
        if len(context["steps"]) > 1 and entry.get("warning") in VOLUME_WARNINGS:
            context["warning"] = FILE_WARNINGS[entry.pop("warning")]
        entry["warning"] = FILE_WARNINGS.get(entry.get("warning", ""))
        entry["as_tar"] = "allocated" in entry and entry["size"] - entry["allocated"] >= LARGE_HOLES_BYTES
    return fragment(request, template, has_filter=len(entries) >= FILTER_FROM, **context)


async def _entries(request: Any, asked: dict[str, str], selection: dict[str, str]) -> tuple[list[dict[str, Any]], bool]:
    """Up to one entry more than a page, and whether the node could not search the whole directory."""
    chosen: dict[str, Any] = {**selection, "limit": FILES_SHOWN + 1}
    try:
        return list(codec.to_builtins(await internal_call.ask(request, "GET", f"{FILES}/list", asked | chosen))), False
    except InvalidInput as error:
        if "limit" not in error.fields:
            raise
    rows = codec.to_builtins(await internal_call.ask(request, "GET", f"{FILES}/list", asked))  # the node runs 0.4.0
    by_key = {listing.key_of(each["text"], each["type"]): each for each in rows}
    return [by_key[key] for key in listing.select(by_key, **chosen)], len(rows) >= listing.ROWS_MAX


def _page(entries: list[dict[str, Any]], selection: dict[str, str]) -> dict[str, Any]:
    """The entries to show, and the queries of the pages before and after them."""
    has_more, is_backwards = len(entries) > FILES_SHOWN, "before" in selection
    shown = entries[-FILES_SHOWN:] if is_backwards else entries[:FILES_SHOWN]
    has_previous = has_more if is_backwards else "after" in selection
    has_next = has_more or is_backwards
    if not shown or not (has_previous or has_next):
        return {"entries": sorted(shown, key=lambda each: (each["leaf"], each["text"].lower()))}

    def query(direction: str, entry: dict[str, Any]) -> str:
        name = entry["text"] if entry["leaf"] else f"{entry['text']}/"
        return urlencode({"search": selection.get("search", ""), direction: name})

    focus = ""  # the button that the user pressed is replaced, and may now be disabled
    if is_backwards:
        focus = "previous" if has_previous else "next"
    elif has_previous:
        focus = "next" if has_next else "previous"
    return {
        "entries": shown,
        "focus": focus,
        "previous": query("before", shown[0]) if has_previous else "",
        "next": query("after", shown[-1]) if has_next else "",
    }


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
