"""What a page shows instead of itself when something is wrong: one sentence, and what to do.

Errors of the tree in `cluster/errors.py` keep their status and words. Anything else is logged in full and told as a
number to ask by, so that nothing from inside reaches a stranger.
"""

from __future__ import annotations

import logging
import secrets
from typing import Any

from django.http import HttpRequest, HttpResponse
from django.shortcuts import render
from django.utils.translation import gettext

from cluster.errors import QuireError, Unavailable
from cluster.message import Message, joined
from datacenter.middleware import AsyncMiddleware

logger = logging.getLogger(__name__)


class ProblemMiddleware(AsyncMiddleware):
    """Turns what a view raises into a page, or for htmx into a fragment."""

    async def process_exception(self, request: Any, error: Exception) -> HttpResponse | None:
        if not isinstance(error, QuireError):
            return None
        reasons = (
            Message("{field}: {reason}", field=field, reason=reason)
            for field, reason in error.fields.items()
            if reason not in error.message
        )
        return problem(request, error.http_status, _headline(error), joined([error.message, joined(reasons, "; ")]))


def problem(request: Any, status: int, headline: str, sentence: str) -> HttpResponse:
    template = "_problem.html" if getattr(request, "htmx", False) else "problem.html"
    return render(request, template, {"headline": headline, "sentence": sentence, "status": status}, status=status)


def not_found(request: HttpRequest, exception: Exception | None = None) -> HttpResponse:
    return problem(
        request, 404, gettext("Page not found"), gettext("The URL is incorrect, or the item has been deleted.")
    )


def bad_request(request: HttpRequest, exception: Exception | None = None) -> HttpResponse:
    return problem(request, 400, gettext("Bad request"), gettext("Reload the page and try again."))


def broken(request: HttpRequest) -> HttpResponse:
    """Django has logged the exception; the number finds it there."""
    number = secrets.token_hex(4)
    logger.error("a page failed; its reader was told the number %s", number)
    sentence = gettext("For details, search this node's log for error ID {number}.").format(number=number)
    return problem(request, 500, gettext("Internal server error"), sentence)


def _headline(error: QuireError) -> str:
    if isinstance(error, Unavailable):
        return gettext("The Quire service on this node is not responding")
    return {
        401: gettext("Sign-in required"),
        403: gettext("Permission denied"),
        404: gettext("Page not found"),
    }.get(error.http_status, gettext("Request failed"))
