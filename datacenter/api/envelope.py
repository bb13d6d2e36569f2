"""What goes over the wire: the envelope around data and errors, status codes, reason phrases, headers.

Clients show people the reason phrase, so it carries the first line of every error. ASGI has no place for it: it travels
to the web server in a header of its own, which the server takes out (`datacenter/web/channel.py`).
"""

from __future__ import annotations

import time
from typing import Any

from django.http import HttpResponse
from django.utils.http import http_date

from cluster import codec
from cluster.control.node_requests import ForwardedResponse
from cluster.errors import (
    Busy,
    Changed,
    FingerprintMismatch,
    Forbidden,
    InvalidInput,
    NotFound,
    NotInCluster,
    OutcomeUnknown,
    PeerError,
    PeerRefused,
    QuireError,
    Unauthenticated,
    Unavailable,
)

CONTENT_TYPE = "application/json;charset=UTF-8"
SERVER = "pve-api-daemon/3.0"
REASON_HEADER = "X-Quire-Reason"
MESSAGES_HEADER = "X-Quire-Messages"  # a page on another node requests the templates of the messages, to translate them
LANGUAGE_HEADER = "X-Quire-Language"  # a page's script requests errors in the language of the page
REASON_LENGTH_MAX = 500
FORMATS = ("json", "extjs")

# Clients tell a stand-alone node from a failure by these words.
NOT_IN_CLUSTER = "node is not in a cluster"

# The first matching class counts, and the default is 500. `error_status.py` adapts these for Proxmox VE's clients.
STATUS: tuple[tuple[type[QuireError], int], ...] = (
    (InvalidInput, 400),
    (Unauthenticated, 401),
    (Forbidden, 403),
    (NotFound, 404),
    (Changed, 409),
    (NotInCluster, 424),
    (PeerRefused, 500),
    (FingerprintMismatch, 596),
    (PeerError, 595),
    (Busy, 503),
    (Unavailable, 503),
    (OutcomeUnknown, 504),
)


def status_of(error: QuireError) -> int:
    return next((status for kind, status in STATUS if isinstance(error, kind)), 500)


def success(
    form: str, data: Any, total: int | None = None, secret: bool = False, *, messages: bool = False, changes: str = ""
) -> HttpResponse:
    body: dict[str, Any] = {"data": data} if form == "json" else {"success": 1, "data": data}
    if total is not None:
        body["total"] = total
    if changes:
        body["changes"] = changes
    return _answer(codec.pack(body) if messages else body, 200, "OK", secret)


def failure(form: str, error: QuireError, *, messages: bool = False, status: int | None = None) -> HttpResponse:
    message, status = error.message, status or status_of(error)
    if messages:
        body = {"data": None, "message": message, "errors": error.fields}
        return _answer(codec.pack(body), status, message)
    if isinstance(error, NotInCluster) and NOT_IN_CLUSTER not in message.lower():
        message = f"{NOT_IN_CLUSTER}: {message}"
    return refusal(form, status, message, error.fields)


def refusal(form: str, status: int, message: str, fields: dict[str, str] | None = None) -> HttpResponse:
    body: dict[str, Any] = {"data": None, "message": message.rstrip("\n") + "\n"}
    if fields:
        body["errors"] = fields
    if form == "extjs":
        return _answer({"success": 0, "status": status, **body}, 200, "OK")
    return _answer(body, status, message)


def carried(answer: ForwardedResponse, secret: bool = False) -> HttpResponse:
    """What another node answered: its status, reason and body, if it is an API's; our own headers."""
    if answer["status"] == 401 and not answer["body"]:
        return not_signed_in(answer["reason"])
    if answer["content_type"] != CONTENT_TYPE.partition(";")[0]:
        return refusal("json", 596, f"the other node answered {answer['status']} with what is not an API's answer")
    response = HttpResponse(answer["body"], status=answer["status"], content_type=CONTENT_TYPE)
    return _with_headers(response, answer["reason"], secret)


def not_signed_in(reason: str) -> HttpResponse:
    """The same in every format: no body. Clients ask for a new ticket."""
    response = HttpResponse(status=401)
    del response.headers["Content-Type"]
    return _with_headers(response, reason)


def _answer(body: dict[str, Any], status: int, reason: str, secret: bool = False) -> HttpResponse:
    response = HttpResponse(codec.to_json(body), status=status, content_type=CONTENT_TYPE)
    return _with_headers(response, reason, secret)


def _with_headers(response: HttpResponse, reason: str, secret: bool = False) -> HttpResponse:
    response.reason_phrase = phrase(reason)
    response.headers[REASON_HEADER] = response.reason_phrase
    response.headers["Server"] = SERVER
    # no-transform: the web server must not compress it, because an answer's size would tell about the secret in it.
    response.headers["Cache-Control"] = "no-store, max-age=0, no-transform" if secret else "no-store, max-age=0"
    response.headers["Pragma"] = "no-cache"
    response.headers["Expires"] = http_date(time.time())
    return response


def phrase(text: str) -> str:
    """The first line of a message, in characters a status line may have."""
    line = text.strip().partition("\n")[0].strip()
    return "".join(char if " " <= char <= "~" else "?" for char in line)[:REASON_LENGTH_MAX] or "Error"
