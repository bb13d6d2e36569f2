"""Discarded changes on the Config page, which root@pam can view and reapply. Each node has its own list."""

from __future__ import annotations

import uuid
from typing import Any

from django.http import HttpResponse
from django.views.decorators.http import require_GET, require_POST

from cluster.control.store_requests import StoreConflict, StoreConflictRestore, StoreConflicts
from cluster.errors import Conflict, QuireError
from datacenter import gateway
from datacenter.configs.content import as_text, named, preview_of
from datacenter.pages import fragment
from datacenter.session.page import page

SHOWN = 20


async def dropped(user: str) -> tuple[dict[str, Any], ...]:
    """Newest first."""
    found = await gateway.call(StoreConflicts(SHOWN, user))
    return tuple({**one, "name": named(one["revision"])} for one in found)


@require_GET
@page
async def conflict(request: Any, conflict_id: str) -> HttpResponse:
    """One of them, with what it would have written, in a dialog."""
    return await _dialog(request, conflict_id)


@require_POST
@page
async def make_again(request: Any, conflict_id: str) -> HttpResponse:
    """Make the change now; the dialog says what came of it."""
    asked = StoreConflictRestore(conflict_id, request.POST.get("request_id") or None, request.quire_user.username)
    asked.door, asked.plan = "page", request.POST.get("plan", "")
    try:
        done = await gateway.call(asked)
    except QuireError as error:
        return await _dialog(request, conflict_id, problem=error.message)
    return await _dialog(request, conflict_id, made=named(done["revision"] or ()))


async def _dialog(request: Any, conflict_id: str, problem: str = "", made: str = "") -> HttpResponse:
    one = await gateway.call(StoreConflict(conflict_id, request.quire_user.username))
    operations = [{**each, "text": as_text(each["data"] or b"")} for each in one["operations"]]
    shown = {**one, "operations": operations}
    preview = None
    if not made:
        dry_run = StoreConflictRestore(conflict_id, user=request.quire_user.username, dry_run=True)
        try:
            preview = preview_of(await gateway.call(dry_run))
        except Conflict as error:
            problem = error.message
    context: dict[str, Any] = {"one": shown, "problem": problem, "made": made, "preview": preview}
    return fragment(request, "configs/_conflict.html", request_id=uuid.uuid4().hex, **context)
