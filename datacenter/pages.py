"""Renders a page: whole, with the shell around it, or only its content when htmx asks for that.

One template serves both. A view decides what is in it and calls `show`; what surrounds it (the tree, the tasks, who is
signed in) is put together here from the same snapshot that live updates start from.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

from django.http import HttpRequest, HttpResponse
from django.shortcuts import render
from django.utils.functional import SimpleLazyObject
from django.utils.translation import gettext

from cluster.control.status_requests import Status
from cluster.errors import Forbidden
from cluster.model import TaskState
from datacenter import gateway
from datacenter.access import cookie, masking
from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, Permission, in_words, permitted
from datacenter.live.snapshot import Snapshot, parse_status
from datacenter.membership import words
from datacenter.membership.read_only import read_only
from datacenter.sections import datacenter_menu
from datacenter.session import renewal
from datacenter.session.page import View
from datacenter.shell import tree
from datacenter.storage.filling import fullest
from datacenter.web.compression import HOLDS_NO_SECRET

TASKS_SHOWN = 25


async def load_snapshot(*, states_of: int | None = None) -> Snapshot:
    """The cluster's state. It has no guest's state, except that of `states_of`, which may be `EVERY_GUEST`."""
    return parse_status(await gateway.call(Status(states_of)))


def cluster_context(snapshot: Snapshot) -> dict[str, Any]:
    """The context that pages and live fragments share. Values that scan every node and link are computed lazily."""
    cluster = snapshot.cluster
    return {
        "snapshot": snapshot,
        "cluster": cluster,
        "local": cluster.node(cluster.local_node),
        "read_only": SimpleLazyObject(lambda: read_only(cluster)),
        "filling": SimpleLazyObject(lambda: fullest(cluster.nodes)),
        "link_numbers": words.link_numbers(cluster),
        "tasks": snapshot.tasks[:TASKS_SHOWN],
    }


def own_tasks(snapshot: Snapshot, user: str) -> list[TaskState]:
    return [task for task in snapshot.tasks if task.user == user][:TASKS_SHOWN]


def needs(permission: Permission) -> Callable[[View], View]:
    """A page for whoever has `permission`; everybody else is told what it takes. Names in its path are the view's."""

    def guarding(view: View) -> View:
        @wraps(view)
        async def guarded(request: Any, *args: Any, **kwargs: Any) -> HttpResponse:
            needed = permission.at(kwargs)
            if await permitted(Call.of(request), needed):
                return await view(request, *args, **kwargs)
            words = in_words(needed)
            if request.method != "GET" or request.headers.get("HX-Target") == "dialog-slot":
                raise Forbidden(gettext("Permission denied. This requires {words}.").format(words=words))
            return await show(request, "access/no_rights.html", await load_snapshot(), status=403, needed=words)

        return guarded

    return guarding


async def show(
    request: Any, template: str, snapshot: Snapshot, status: int = 200, *, holds_no_secret: bool = False, **context: Any
) -> HttpResponse:
    """A page, for a signed-in user. A whole page also renews the ticket, and carries its anti-forgery token, covered.

    One whose content holds no secret travels compressed; that of a file, a log or a setting may.
    `section_menu` replaces the Datacenter menu; `section_url` marks a section whose URL the page is not below."""
    may_look = await permitted(Call.of(request), AUDIT)
    menu = await (context.pop("section_menu", None) or await datacenter_menu(request)).permitted(request)
    current = menu.current(context.pop("section_url", request.path))
    own = {"user": request.quire_user, "may_look": may_look}
    own |= {"section_menu": menu.expanded_at(current), "current_section": current}
    context = {**cluster_context(snapshot), **own, **context}
    if not may_look:
        context["tasks"] = own_tasks(snapshot, request.quire_user.username)
    if _only_content(request):
        response = render(request, template, {**context, "frame": "content_only.html"}, status=status)
        return _as_it_travels(response, holds_no_secret)
    fresh = await renewal.from_ticket(request.quire_user)
    whole = {**context, "frame": "shell.html", "csrf": masking.covered(fresh.csrf)}
    whole["branches"] = tree.branches(tree.node_items(snapshot.cluster)) if may_look else []
    response = render(request, template, whole, status=status)
    await cookie.put(response, fresh.ticket)
    return _as_it_travels(response, holds_no_secret)


def fragment(request: HttpRequest, template: str, status: int = 200, **context: Any) -> HttpResponse:
    """A piece of a page: a dialog, the errors of a form."""
    return render(request, template, context, status=status)


def compressible(response: HttpResponse) -> HttpResponse:
    """Marks HTML that holds no secret, which the web server may therefore compress."""
    response.headers[HOLDS_NO_SECRET] = "yes"
    return response


def _only_content(request: Any) -> bool:
    return bool(request.htmx) and not request.htmx.history_restore_request


def _as_it_travels(response: HttpResponse, holds_no_secret: bool) -> HttpResponse:
    """The two forms of a page share an address; nothing between us and the browser may mix them up."""
    response.headers["Vary"] = "HX-Request, Cookie"
    return compressible(response) if holds_no_secret else response
