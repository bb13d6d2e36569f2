"""Changing links in the browser: the dialog with every link's addresses, and keeping or taking back what is on trial.

What may be is the daemon's to say, and its refusals name the fields `link0` …; the change itself is a task.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from django.http import HttpResponse, QueryDict
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods, require_POST

from cluster.control.link_requests import ChangeLinks, ConfirmLinks, HostNodeList, RepairLinks, RevertLinks
from cluster.errors import QuireError
from cluster.model import LINKS_MAX, Node, NodeState
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import fragment, load_snapshot, needs
from datacenter.session.page import page
from datacenter.tasks.views import task_window

CONFIRM_S = 120  # what the dialog proposes
TIMEOUT_S = 30.0


@dataclass(frozen=True, slots=True)
class LinkForm:
    """One link as the dialog shows it; `new` is the one that does not exist yet."""

    number: int
    priority: str
    addresses: list[tuple[str, str]]
    new: bool = False


def link_forms(members: Iterable[Node | NodeState]) -> list[LinkForm]:
    """The existing links, and one to add if a number is free."""
    nodes = sorted(members, key=lambda node: node.node_id)
    used = sorted({link.number for node in nodes for link in node.links})
    free = [number for number in range(LINKS_MAX) if number not in used][:1]
    forms = []
    for number in [*used, *free]:
        links = {node.name: link for node in nodes for link in node.links if link.number == number}
        priority = next((str(link.priority) for link in links.values() if link.priority is not None), "")
        addresses = [(node.name, links[node.name].address if node.name in links else "") for node in nodes]
        forms.append(LinkForm(number, priority, addresses, new=number in free))
    return forms


def read_wishes(form: QueryDict, forms: list[LinkForm]) -> dict[int, str]:
    """What was typed that differs from what is. Raises InvalidInput when nothing does."""
    wishes: dict[int, str] = {}
    for link in forms:
        key = f"link{link.number}"
        if form.get(f"{key}-remove") == "1":
            wishes[link.number] = "remove"
            continue
        typed = [(name, form.get(f"{key}-{name}", "").strip()) for name, _ in link.addresses]
        priority = form.get(f"{key}-priority", "").strip()
        parts = [f"{name}={address}" for name, address in typed if address]
        if parts and (typed != link.addresses or priority != link.priority):
            wishes[link.number] = ",".join([*parts, *([f"priority={priority}"] if priority else [])])
    if not wishes:
        raise dialogs.invalid("links", gettext("Change at least one address or priority."))
    return wishes


def read_confirm_s(form: QueryDict) -> int:
    """How long the change waits; what may be is the daemon's to say. Raises InvalidInput where it is no number."""
    typed = form.get("confirm-s", str(CONFIRM_S)).strip()
    if not (typed.isascii() and typed.isdecimal() and len(typed) < 5):
        raise dialogs.invalid("confirm-s", gettext("Enter a whole number."))
    return int(typed)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def change(request: Any) -> HttpResponse:
    """The dialog, and what it sends. Errors go back to the fields; success is the task's window in its place."""
    forms = link_forms((await load_snapshot()).cluster.nodes)
    if request.method == "GET":
        template = "membership/_change_links.html"
        return dialogs.custom_form(request, template, _("Edit links"), _("Apply"), links=forms, confirm_s=CONFIRM_S)
    try:
        user, at_once = request.quire_user.username, request.POST.get("at-once") == "1"
        wishes, confirm_s = read_wishes(request.POST, forms), read_confirm_s(request.POST)
        begun = await gateway.call(ChangeLinks(links=wishes, confirm_s=confirm_s, at_once=at_once, user=user))
    except QuireError as error:
        return fragment(request, "_errors.html", status=422, error=error)
    return await task_window(request, begun["upid"], replaces_dialog=True)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def repair(request: Any) -> HttpResponse:
    """Shows this host's addresses, which differ from the committed ones after an earlier repair."""
    forms = [each for each in link_forms(await gateway.call(HostNodeList())) if not each.new]
    if request.method == "GET":
        template = "membership/_repair_links.html"
        return dialogs.custom_form(request, template, _("Repair links"), _("Repair"), links=forms)
    links = {
        link.number: ",".join(
            f"{name}={request.POST.get(f'link{link.number}-{name}', '')}" for name, _ in link.addresses
        )
        for link in forms
    }
    try:
        await gateway.call(RepairLinks(links=links, user=request.quire_user.username), timeout_s=TIMEOUT_S)
    except QuireError as error:
        return dialogs.refusal(request, error)
    return HttpResponse(status=204)


@require_POST
@page
@needs(ROOT)
async def confirm(request: Any) -> HttpResponse:
    """What is on trial stays, or with `revert` goes back now; the page hears of either by itself."""
    kind = RevertLinks if request.POST.get("revert") == "1" else ConfirmLinks
    try:
        await gateway.call(kind(user=request.quire_user.username), timeout_s=TIMEOUT_S)
    except QuireError as error:
        return fragment(request, "_errors.html", status=422, error=error)
    return HttpResponse(status=204)
