"""A request's way through the API: find the endpoint, know who asks, check, read the parameters, ask, answer.

Every refusal is an envelope except one: without a valid ticket or token the answer is an empty 401, before anything is
said about what there is. Knows no endpoint by name.
"""

from __future__ import annotations

import asyncio
import logging
import traceback
from typing import Any

from django.http import HttpResponse, HttpResponseBase
from django.utils import translation
from django.views.decorators.csrf import csrf_exempt

from cluster.errors import QuireError
from datacenter.access import reverse_proxy, tickets
from datacenter.access.middleware import CSRF_HEADER, is_from_our_page
from datacenter.api import attachments, envelope, forward, not_implemented, parameters
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, Pieces, WithChanges
from datacenter.api.error_status import status_for, wants_detailed
from datacenter.api.hosts import releases
from datacenter.api.permission import PUBLIC, require
from datacenter.api.routes import Routes
from datacenter.api.storage import uploads
from datacenter.api.table import ENDPOINTS
from datacenter.language.middleware import known
from datacenter.language.translation import translate
from datacenter.web.uploads import UPLOAD

WHO_MAY = "/access/"
ROUTES = Routes(ENDPOINTS)

logger = logging.getLogger(__name__)


@csrf_exempt  # checked here, once it is known whether the endpoint needs it
async def dispatch(request: Any, form: str, path: str = "") -> HttpResponseBase:
    if form not in envelope.FORMATS:
        return envelope.refusal("json", 501, f"there is no format {form!r}")
    segments = [segment for segment in path.split("/") if segment]
    found = find(request.method, segments)
    if found is None or found[0].permission != PUBLIC:
        try:
            refused = await _refuse_strangers(request)
        except QuireError as error:
            return envelope.failure(form, error)
        if refused is not None:
            return refused
    if found is None:
        is_detailed = segments[:1] == ["quire"] or await wants_detailed(request.quire_user)
        return _missing(form, request.method, segments, is_detailed)
    return await _answer(request, form, *found)


def find(method: str, segments: list[str]) -> tuple[Endpoint, dict[str, str]] | None:
    for endpoint in ROUTES.matching(segments):
        if endpoint.method == method and (in_path := endpoint.match(segments)) is not None:
            return endpoint, in_path
    return None


def _missing(form: str, method: str, segments: list[str], is_detailed: bool) -> HttpResponse:
    """501, with the reason for an unsupported feature. With detailed statuses, an unknown path is 404."""
    asked = f"'{method} /{'/'.join(segments)}'"
    why = not_implemented.reason(method, segments)
    if why is not None:
        return envelope.refusal(form, 501, f"Method {asked} not implemented: {why}")
    if ROUTES.matching(segments) or not is_detailed or method not in ("GET", "POST", "PUT", "DELETE"):
        return envelope.refusal(form, 501, f"Method {asked} not implemented")
    return envelope.refusal(form, 404, f"Path '/{'/'.join(segments)}' does not exist")


async def _refuse_strangers(request: Any) -> HttpResponse | None:
    if request.quire_problem is not None:
        raise request.quire_problem
    if request.quire_user is None:
        return envelope.not_signed_in(tickets.refusal(request.COOKIES, request.headers.get("Authorization", "")))
    if request.method != "GET" and not await is_from_our_page(request, request.headers.get(CSRF_HEADER, "")):
        return envelope.not_signed_in(reverse_proxy.changed(request) or "Permission denied - invalid csrf token")
    return None


def _translated_failure(form: str, error: QuireError, status: int, language: str) -> HttpResponse:
    with translation.override(known(language)):
        fields = {name: translate(text) for name, text in error.fields.items()}
        return envelope.refusal(form, status, translate(error.message), fields)


async def _answer(request: Any, form: str, endpoint: Endpoint, in_path: dict[str, str]) -> HttpResponseBase:
    call, messages = Call.of(request), envelope.MESSAGES_HEADER in request.headers
    try:
        elsewhere = await forward.resolve(in_path) if endpoint.path.startswith("/nodes/{node}") else False
        await require(call, endpoint.permission.at(in_path))
        if UPLOAD in request.scope:
            is_release = endpoint.path == releases.UPLOAD_RELEASE
            upload = (
                releases.receive(request, call) if is_release else uploads.answer(request, call, in_path, elsewhere)
            )
            return envelope.success(form, await upload, None, endpoint.secret)
        if elsewhere and endpoint.on_node:
            return await forward.to_node(request, form, endpoint, in_path)
        prefers_node = elsewhere and endpoint.prefers_node and endpoint.prefers_node(request.GET)
        if prefers_node and (response := await forward.try_node(request, form, endpoint, in_path)) is not None:
            return response
        wanted = parameters.read(endpoint.parameters, parameters.given(request, in_path))
        if (node := request.GET.get(endpoint.node_parameter)) and await forward.resolve(named := {"node": node}):
            return await forward.to_node(request, form, endpoint, named)
        result = await endpoint.handler(call, wanted)
        if isinstance(result, Pieces):
            return await attachments.answer(request, result)
        if endpoint.method != "GET" and endpoint.path.startswith(WHO_MAY) and endpoint.permission != PUBLIC:
            tickets.forget_all()  # who has just given a right or a token uses it with the next call
    except QuireError as error:
        status = await status_for(call, endpoint, error)
        if language := request.headers.get(envelope.LANGUAGE_HEADER):
            return _translated_failure(form, error, status, language)
        return envelope.failure(form, error, messages=messages, status=status)
    except parameters.WrongBody as error:
        return envelope.refusal(form, error.status, error.reason)
    except asyncio.CancelledError:
        raise
    except Exception as error:
        # Where and what kind, not the error's own text: that may hold what was asked, a password say.
        where = "".join(traceback.format_tb(error.__traceback__))
        logger.error("%s %s failed: %s\n%s", endpoint.method, endpoint.path, type(error).__name__, where)
        return envelope.refusal(form, 500, "an internal error; the node's log has the details")
    if isinstance(result, WithChanges):
        return envelope.success(form, result.rows, None, endpoint.secret, messages=messages, changes=result.changes)
    if isinstance(result, Listed):
        return envelope.success(form, result.rows, result.total, endpoint.secret, messages=messages)
    return envelope.success(form, result, None, endpoint.secret, messages=messages)
