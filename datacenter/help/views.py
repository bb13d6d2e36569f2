"""Serves the built manual to signed-in users. Its files are read on demand, so an unread manual uses no memory."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

from django.conf import settings
from django.http import HttpRequest, HttpResponse, HttpResponseRedirect
from django.urls import reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET

from datacenter import assets
from datacenter.help.topics import section_for
from datacenter.problems import not_found, problem
from datacenter.session.page import page

TYPES = {**assets.TYPES, ".html": "text/html; charset=utf-8", ".json": "application/json"}
FILE_NAME = re.compile(r"(?:[\w-]+/)*[\w-]+\.[a-z]+", re.ASCII)  # cannot leave the manual's directory
# Compressing the search index would block the event loop.
CACHING = "private, max-age=60, no-transform"


@require_GET
@page
async def open_section(request: HttpRequest) -> HttpResponse:
    """Redirects to the section about the page or dialog whose URL is in `path`, or else to the table of contents."""
    name, mark, anchor = (section_for(request.GET.get("path", "")) or "index").partition("#")
    return HttpResponseRedirect(reverse("manual", args=[f"{name}.html"]) + mark + anchor)


@require_GET
@page
async def manual_file(request: HttpRequest, name: str) -> HttpResponse:
    folder = Path(settings.MANUAL_DIR)
    if not (folder / "index.html").is_file():
        advice = gettext("Run script/docs in the checkout. For a Python package, do so before you build it.")
        return problem(request, 404, gettext("The manual is not installed"), advice)
    file = folder / name
    if not FILE_NAME.fullmatch(name) or file.suffix not in TYPES:
        return not_found(request)
    try:
        content = await asyncio.to_thread(file.read_bytes)
    except OSError:
        return not_found(request)
    return HttpResponse(content, content_type=TYPES[file.suffix], headers={"Cache-Control": CACHING})
