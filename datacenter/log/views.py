"""The cluster log, as a page and in the task bar. Both reload when the live socket reports a new entry."""

from __future__ import annotations

from collections import Counter
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from datacenter.api import internal_call
from datacenter.pages import fragment, load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets.context import etag_of

LINES_MAX, RECENT_MAX, WORDS_CHARS_MAX = 500, 100, 200
# By syslog priority.
SEVERITIES = (_("Emergency"), _("Alert"), _("Critical"), _("Error"), _("Warning"), _("Notice"), _("Info"), _("Debug"))
LEVELS = ("bad", "bad", "bad", "bad", "warning", "plain", "plain", "plain")


@require_GET
@page
async def log_page(request: Any) -> HttpResponse:
    every = await _entries(request, LINES_MAX)
    chosen = {name: request.GET.get(name, "")[:WORDS_CHARS_MAX] for name in ("node", "severity", "words")}
    lines = [line for line in every if _matches(line, **chosen)]
    etag = etag_of(lines)
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    return await show(
        request,
        "log/log.html",
        await load_snapshot(),
        lines=lines,
        chosen=chosen,
        any=bool(every),
        etag=etag,
        nodes=sorted({line["node"] for line in every}),
        severities=[(str(number), words) for number, words in enumerate(SEVERITIES)],
    )


@require_GET
@page
async def recent(request: Any) -> HttpResponse:
    return fragment(request, "log/_recent.html", lines=await _entries(request, RECENT_MAX))


async def _entries(request: Any, count: int) -> list[dict[str, Any]]:
    """Newest first. `key` identifies an entry's row across updates."""
    seen: Counter[str] = Counter()
    entries = []
    for line in reversed(await internal_call.ask(request, "GET", "/cluster/log", {"max": str(count)})):
        key = etag_of([line["time"], line["node"], line["msg"]])[:12]
        seen[key] += 1
        severity = {"severity": SEVERITIES[line["pri"]], "level": LEVELS[line["pri"]]}
        entries.append({**line, **severity, "key": f"{key}-{seen[key]}"})
    return entries[::-1]


def _matches(line: dict[str, Any], node: str, severity: str, words: str) -> bool:
    """`severity` is the minimum, as a number from 0 (the worst) to 7."""
    least = int(severity) if severity.isascii() and severity.isdecimal() and len(severity) == 1 else 7
    text = f"{line['msg']} {line['user']} {line['tag']}".lower()
    return node in ("", line["node"]) and line["pri"] <= least and all(word in text for word in words.lower().split())
