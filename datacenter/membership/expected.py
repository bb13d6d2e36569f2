"""The dialog that lowers the expected votes. It shows the effect and which missing nodes still respond."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.control.link_requests import PlanExpected, SetExpected
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import fragment, load_snapshot, needs
from datacenter.session.page import page
from datacenter.sheets import forms
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import INLINE, Field, Values

TIMEOUT_S = 20.0
MINUTES_MAX = 24 * 60
FIELDS = (
    Field("expected", _("Expected votes"), "number", layout=INLINE),
    Field("minutes", _("Duration (minutes)"), "number", value=10, layout=INLINE),
    Field("sure", _("The missing nodes are powered off"), "check"),
)
FORCE = Field("force", _("Continue even though a missing node responds"), "check")


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def expected(request: Any) -> HttpResponse:
    """Proposes the number of votes that makes this partition quorate. On success a banner appears on every page."""
    if request.method == "POST":
        try:
            await _lower(request, forms.read(_form(FORCE), request.POST))
        except QuireError as error:
            return dialogs.refusal(request, error)
        return fragment(request, "sheets/_closed.html")
    cluster = (await load_snapshot()).cluster
    votes = max(1, cluster.quorum.total_votes if cluster.quorum is not None else 1)
    plan = await gateway.call(PlanExpected(expected=votes), timeout_s=TIMEOUT_S)
    return await dialogs.show_form(request, _form(FORCE) if plan.obstacle else _form(), plan=plan, expected=votes)


def _form(*more: Field) -> Action:
    template = "membership/_expected.html"
    return dialogs.form(template, _("Set expected votes"), _("Apply"), *FIELDS, *more, dangerous=True)


async def _lower(request: Any, values: Values) -> None:
    cluster = (await load_snapshot()).cluster
    present = cluster.quorum.total_votes if cluster.quorum is not None else 0
    votes = dialogs.whole_number(values, "expected", 1, max(present, sum(node.votes for node in cluster.nodes)))
    lasts_s = dialogs.whole_number(values, "minutes", 1, MINUTES_MAX) * 60
    if values["sure"] != "1":
        raise dialogs.invalid("sure", gettext("Confirm that the missing nodes are powered off."))
    user = request.quire_user.username
    await gateway.call(SetExpected(votes, lasts_s, force=values["force"] == "1", user=user), timeout_s=TIMEOUT_S)
