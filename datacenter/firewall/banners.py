"""The banners above a firewall: it filters nothing, a change awaits confirmation, or a change was reverted."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallReverts
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.firewall.places import GUARD, TRIALS_PATH, level_of, may, place_of, read, scope_of
from datacenter.firewall.state import current_options
from datacenter.sheets.actions import Action, ApiCall, Guard
from datacenter.sheets.fields import Values
from datacenter.sheets.tables import TableView

BANNERS_MAX = 2
DISABLED = {
    "cluster": _("The datacenter firewall is disabled, so no traffic is filtered."),
    "node": _("This node's firewall is disabled, so its own traffic is not filtered."),
    "guest": _("This guest's firewall is disabled, so its rules have no effect."),
    "nics": _("None of this guest's network devices has the Firewall option, so its rules have no effect."),
}
REVERTED = _("An unconfirmed change was reverted. The previous settings apply.")


def _of_page(request: Any, changes: Iterable[Values]) -> list[dict[str, Any]]:
    """The Datacenter page shows the changes of all firewalls."""
    scope = scope_of(request)
    return [
        {**each, "label": _label(each["place"])} for each in changes if not scope or each["place"] == place_of(scope)
    ]


def _label(place: str) -> str:
    name = place.rpartition("/")[2]
    return f"{gettext('Guest')} {name}" if level_of(place) == "guest" else name or gettext("Datacenter")


async def _pending(request: Any) -> list[dict[str, Any]]:
    return _of_page(request, await internal_call.ask(request, "GET", TRIALS_PATH))


async def _notices(request: Any) -> list[dict[str, Any]]:
    reverted = _of_page(request, await gateway.call(FirewallReverts(request.quire_user.username)))
    disabled = (await read(request))["disabled"][:BANNERS_MAX]
    return [
        *({**each, "text": REVERTED} for each in reverted),
        *({**scope_of(request), "switch": each, "text": DISABLED[each]} for each in disabled),
    ]


async def _enabled(request: Any, row: Values) -> Values:
    return {**await current_options(request, row), "enable": 1}


def notices(options: TableView) -> TableView:
    """Its button opens the dialog of `options`, so that the policies are seen before they apply."""
    enable = replace(
        options.row_actions[0].with_dialog(load=_enabled),
        name="enable",
        label=_("Enable firewall"),
        applies=lambda row: row.get("switch") == level_of(place_of(row)),
    )
    return TableView("firewall", _("Firewall"), (), _notices, row_actions=(enable,), template="firewall/_notices.html")


# Only a confirmation that has passed the new rules proves that the browser is not locked out.
_WHEN_ACTIVE = Guard(
    lambda privs, row: bool(row["ready"]) and may(privs, row),
    _("Available once the change is active, to users who may change this firewall."),
)
PENDING = TableView(
    "trials",
    _("Pending confirmation"),
    (),
    _pending,
    row_actions=(
        Action(
            "keep",
            _("Confirm"),
            ApiCall("POST", TRIALS_PATH),
            keys=("place",),
            guard=_WHEN_ACTIVE,
            immediate=True,
            done=_("Firewall change confirmed"),
        ),
        Action("undo", _("Revert"), ApiCall("DELETE", TRIALS_PATH), keys=("place",), guard=GUARD, immediate=True),
    ),
    intro=_("Confirm the change if everything still works."),
    template="firewall/_pending.html",
)
