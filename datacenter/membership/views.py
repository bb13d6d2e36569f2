"""Datacenter → Cluster, and the dialogs to create, to invite and to join."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from cluster.control.membership_requests import (
    DecodedInvitation,
    DecodeInvitation,
    FormerStores,
    JoinInfo,
    PlanImport,
    RemovedNodes,
)
from cluster.control.status_requests import Interfaces
from cluster.errors import InvalidInput, QuireError
from cluster.model import LINKS_MAX
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, ROOT, permitted
from datacenter.language.translation import translate
from datacenter.membership import dialogs
from datacenter.membership.addresses import choices
from datacenter.membership.forms import read_create, read_join
from datacenter.membership.invitation import join_information
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.tasks.views import task_window

IMPORT_TIMEOUT_S = 20.0
INVITATION_CHARS_MAX = 8192  # the daemon has a closer bound; this keeps a pasted film from travelling


@require_GET
@page
@needs(AUDIT)
async def cluster_page(request: Any) -> HttpResponse:
    context = await page_context(request)
    return await show(request, "membership/cluster.html", await load_snapshot(), holds_no_secret=True, **context)


async def page_context(request: Any) -> dict[str, Any]:
    """What the page shows beside the cluster state."""
    context: dict[str, Any] = {"is_root": await permitted(Call.of(request), ROOT)}
    for name, listing in (("removed", RemovedNodes()), ("former", FormerStores())):
        try:
            context[name] = await gateway.call(listing)
        except InvalidInput:
            context[name] = []  # corosync.conf is invalid, which the page's banner reports
    return context


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def create(request: Any) -> HttpResponse:
    """The dialog, and what it sends. Errors go back to the fields; success is the task's window in its place."""
    if request.method == "GET":
        return dialogs.custom_form(
            request, "membership/_create.html", _("Create Cluster"), _("Create"), **await _link_choices()
        )
    try:
        started = await gateway.call(read_create(request.POST, request.quire_user.username))
    except QuireError as error:
        return fragment(request, "_errors.html", status=422, error=error)
    return await task_window(request, started["upid"], replaces_dialog=True)


@require_GET
@page
@needs(AUDIT)
async def join_info(request: Any) -> HttpResponse:
    """What to carry to the node that is to join."""
    information = join_information(await gateway.call(JoinInfo()))
    is_root = await permitted(Call.of(request), ROOT)
    return fragment(request, "membership/_join_information.html", information=information, is_root=is_root)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def join(request: Any) -> HttpResponse:
    """The dialog, and what it sends; as for `create`."""
    if request.method == "GET":
        content = await gateway.call(PlanImport(request.quire_user.username), timeout_s=IMPORT_TIMEOUT_S)
        context = {"content": content, **await _link_choices()}
        return dialogs.custom_form(request, "membership/_join.html", _("Join Cluster"), _("Join"), **context)
    try:
        invitation = await _decoded(request) if request.POST.get("mode") != "manual" else None
        started = await gateway.call(read_join(request.POST, invitation, request.quire_user.username))
    except QuireError as error:
        return fragment(request, "_errors.html", status=422, error=error)
    return await task_window(request, started["upid"], replaces_dialog=True)


@require_POST
@page
async def decode(request: Any) -> HttpResponse:
    """A pasted join string as what it says: shown at once, below where it was pasted."""
    found: dict[str, Any] = {"decoded": True}
    try:
        if request.POST.get("invitation", "").strip():
            invitation = await _decoded(request)
            found |= {"invitation": invitation, "changes_password": True, **await _link_choices()}
    except InvalidInput as error:
        found["problem"] = translate(error.fields.get("invitation", error.message))
    return fragment(request, "membership/_invitation.html", **found)


async def _decoded(request: Any) -> DecodedInvitation:
    """Raises InvalidInput for the field `invitation`."""
    text = request.POST.get("invitation", "").strip()
    if not text:
        raise dialogs.invalid("invitation", gettext("Paste the join information here."))
    if len(text) > INVITATION_CHARS_MAX:
        raise dialogs.invalid("invitation", gettext("This text is too long to be join information."))
    return await gateway.call(DecodeInvitation(text=text))


async def _link_choices() -> dict[str, Any]:
    """This host's own addresses, for the link editor; the one this node is known by is chosen to begin with."""
    cluster = (await load_snapshot()).cluster
    own = next((node.address for node in cluster.nodes if node.local), "")
    return {"addresses": choices(await gateway.call(Interfaces())), "chosen": own, "link_range": range(LINKS_MAX)}
