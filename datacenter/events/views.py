"""Datacenter → Activity Log: the timeline, its filters and its export.

The daemon asks the other nodes, finds the causes, and decides who may look.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlencode

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.control.event_requests import ClusterEvents
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.permission import AUDIT
from datacenter.events.moments import moments
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page

SHOWN, IN_A_FILE = 300, 4000
EVERYTHING = "all"
KINDS = (
    ("task", _("Tasks")),
    ("alert", _("Alerts")),
    ("membership", _("Membership")),
    ("quorum", _("Quorum")),
    ("link", _("Links")),
    ("node", _("Services")),
    ("store", _("Configuration store")),
    ("config", _("File operations")),
    ("lock", _("Locks")),
    (EVERYTHING, _("All, with file operations")),
)
DETAILED = ("config", "lock", EVERYTHING)
SEVERITIES = (("warning", _("Warnings and errors")), ("error", _("Errors")))
FILES = {"json": "application/json", "csv": "text/csv; charset=utf-8"}
FIELDS = ("search", "severity", "kind", "node", "since", "until")


@require_GET
@page
@needs(AUDIT)
async def events_page(request: Any) -> HttpResponse:
    return await show(
        request, "events/events.html", await load_snapshot(), holds_no_secret=True, **await _context(request)
    )


@require_GET
@page
@needs(AUDIT)
async def shown(request: Any) -> HttpResponse:
    """The rows anew, for what is chosen; the page's address says what that is."""
    response = fragment(request, "events/_shown.html", **await _context(request))
    if "pushed" not in request.GET:
        query = _query(request)
        response.headers["HX-Push-Url"] = request.path.removesuffix("/shown") + (f"?{query}" if query else "")
    return response


@require_GET
@page
@needs(AUDIT)
async def export(request: Any, form: str) -> HttpResponse:
    """Without `activity` in the query, the file includes file operations and locks."""
    if form not in FILES:
        raise InvalidInput(gettext("Events can be exported as json or csv."))
    found = await gateway.call(_asked(request, IN_A_FILE, form))
    response = HttpResponse(found["text"], content_type=FILES[form])
    stamp = datetime.now(UTC).strftime("%Y%m%dT%H%M%SZ")
    response.headers["Content-Disposition"] = f'attachment; filename="events-{stamp}.{form}"'
    response.headers["Cache-Control"] = "no-store"
    return response


async def _context(request: Any) -> dict[str, Any]:
    found = await gateway.call(_asked(request, SHOWN))
    nodes = found["nodes"]
    return {
        "rows": moments(found["events"], nodes),
        "views": nodes,
        "partings": found["partings"],
        "away": [node for node in nodes if not node["known"]],
        "kinds": KINDS,
        "severities": SEVERITIES,
        "chosen": {name: request.GET.get(name, "")[:64] for name in FIELDS},
        "query": _query(request),
        "filtered": bool(_query(request)),
        "more": len(found["events"]) == SHOWN,
    }


def _query(request: Any) -> str:
    return urlencode({name: request.GET[name][:64] for name in FIELDS if request.GET.get(name)})


def _asked(request: Any, limit: int, form: str = "") -> ClusterEvents:
    chosen = {name: request.GET.get(name, "")[:64] for name in FIELDS}
    return ClusterEvents(
        kinds=[chosen["kind"]] if chosen["kind"] not in ("", EVERYTHING) else [],
        activity=chosen["kind"] not in DETAILED and (not form or "activity" in request.GET),
        search=chosen["search"],
        severity=chosen["severity"],
        nodes=[chosen["node"]] if chosen["node"] else [],
        since_s=_moment(chosen["since"]),
        until_s=_moment(chosen["until"]),
        limit=limit,
        form=form,
        user=request.quire_user.username,
    )


def _moment(text: str) -> float | None:
    """What a field for a moment in UTC was given. Raises InvalidInput."""
    if not text:
        return None
    try:
        return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()
    except ValueError:
        raise InvalidInput(
            gettext("{text} is not a valid date and time. Use the format 2026-01-31T12:00.").format(text=text)
        ) from None
