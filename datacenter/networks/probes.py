"""The dialog that runs the network test and shows its result."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask
from datacenter.networks.hosts import grouped
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard, ShowResult
from datacenter.sheets.fields import Field, Values

PATH = "/cluster/network-test"
RESULTS = {"ok": ("good", _("OK")), "warning": ("warning", _("Warning")), "error": ("bad", _("Failed"))}
FAULTS = {"unreachable": _("Unreachable"), "mtu": _("MTU too small"), "missing": _("Missing")}


async def _run(request: Any, values: dict[str, Any]) -> Values:
    report = await ask(request, "POST", PATH, values)
    return {
        **report,
        "networks": [_network(each) for each in report["networks"]],
        "warnings": [
            {"nodes": [each["node"] for each in group], "text": group[0]["message"]}
            for group in grouped(report["warnings"], lambda each: each["message"])
        ],
    }


def _network(result: Values) -> Values:
    level, label = RESULTS[result["status"]]
    faults = [(node, FAULTS[state]) for node, state in sorted(result["nodes"].items()) if state != "ok"]
    return {**result, "level": level, "label": label, "faults": faults, "mtu_text": f"MTU {result['mtu']}"}


TEST = Action(
    "test",
    _("Test network"),
    ApiCall("POST", PATH),
    (
        Field(
            "vlans",
            _("Additional VLANs"),
            hint=_("VLANs in use are always tested."),
            optional=True,
            placeholder="10,20-29",
        ),
    ),
    button=Button("check"),
    dialog=Dialog(submit=_("Test again"), template="networks/_test.html", auto_submit=True),
    on_success=ShowResult("networks/_test_result.html", "#network-test-result"),
    run=_run,
    guard=Guard(lambda privs, _row: privs.holds("Sys.Audit"), _("Requires Sys.Audit on /.")),
)
