"""The page Datacenter → Firewall and its dialogs, among them: can A reach B?"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.permission import AUDIT
from datacenter.firewall import addresses, banners, rules, state
from datacenter.firewall.places import CLUSTER, GUEST, NODE
from datacenter.pages import fragment, needs
from datacenter.session.page import page
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import INLINE, Field
from datacenter.sheets.page import TablePage

_END = _("A node name, guest ID or IP address.")
OUTCOMES = {
    "open": _("Test result: connected."),
    "refused": _("Test result: connection refused, by a firewall or because the port is closed."),
    "silent": _("Test result: timed out."),
    "unreachable": _("Test result: no route to host."),
}
REACH = Action(
    "reach", _("Test connection"), ApiCall("GET", f"{CLUSTER}/reach"),
    (
        Field("from", _("Source"), hint=_END), Field("to", _("Destination"), hint=_END),
        Field("proto", _("Protocol"), "choice", choices=(("tcp", "TCP"), ("udp", "UDP"), ("ping", "Ping")),
              layout=INLINE),
        Field("dport", _("Destination port"), value="22", layout=INLINE),
    ),
    dialog=Dialog(preview="firewall-reach"),
)  # fmt: skip
SETS = addresses.sets(
    CLUSTER, _("The IP set “management” can reach the web UI and SSH. The IP set “blacklist” is blocked.")
)
_BANNERS = (banners.notices(state.POLICY), banners.PENDING)
PAGE = TablePage(
    "firewall", _("Firewall"),
    (rules.RULES, rules.NODE_RULES, rules.GROUPS, SETS, state.LOG),
    above={
        "rules": (*_BANNERS, replace(state.POLICY, actions=(REACH,))), "nodes": (*_BANNERS, state.NODES),
        "groups": _BANNERS, "sets": (*_BANNERS, addresses.aliases(CLUSTER)),
    },
)  # fmt: skip
OF_NODE = (banners.notices(state.HOST_POLICY), banners.PENDING, state.HOST_POLICY, rules.HOST_RULES, state.LOG)
OF_GUEST = (
    banners.notices(state.GUEST_POLICY), banners.PENDING, state.GUEST_POLICY, rules.GUEST_RULES,
    addresses.aliases(GUEST),
    addresses.sets(GUEST, _("The IP set “ipfilter-net0” lists the allowed source addresses of net0.")), state.LOG,
)  # fmt: skip


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def action(request: Any, name: str, action: str) -> HttpResponse:
    if (request.method, action) != ("POST", REACH.name):
        return await PAGE.dialog(request, name, action)
    try:
        told = await _explained(request, request.POST)
    except QuireError as error:
        return fragment(request, "sheets/_errors.html", status=422, error=error)
    response = fragment(request, "firewall/_reach.html", told=told, tried=await _tried(request, told))
    response.headers["HX-Retarget"] = ".act-plan"
    return response


@require_GET
@page
@needs(AUDIT)
async def reach(request: Any) -> HttpResponse:
    """By the rules alone, as the fields stand."""
    try:
        told = await _explained(request, request.GET) if request.GET.get("from") and request.GET.get("to") else None
    except QuireError as error:
        return fragment(request, "machines/_no_plan.html", error=error)
    return fragment(request, "firewall/_reach.html", told=told)


async def _explained(request: Any, typed: Any) -> Any:
    return await internal_call.ask(
        request, "GET", REACH.call.path, {each.name: typed.get(each.name, "").strip() for each in REACH.fields}
    )


async def _tried(request: Any, told: Any) -> str:
    if not told["node"] or request.POST["proto"] != "tcp":
        return gettext("A live test requires TCP and a node or container as the source.")
    asked = {name: told[name] for name in ("node", "dest", "dport", "vmid") if told[name]}
    try:
        return gettext(OUTCOMES[await internal_call.ask(request, "POST", f"{NODE}/try", asked)])
    except QuireError as error:
        return error.message
