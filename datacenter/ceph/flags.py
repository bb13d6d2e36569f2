"""The table of Ceph's cluster-wide OSD flags."""

from __future__ import annotations

from functools import partial

from django.utils.translation import gettext_noop as _

from datacenter.cells import status_cell
from datacenter.ceph.state import State, loaded
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog
from datacenter.sheets.tables import Column, TableView

_FLAG = "/cluster/ceph/flags/{flag}"
EFFECTS = {
    "noout": _("OSDs that are down are not marked out, so their data is not restored elsewhere."),
    "noin": _("OSDs that start are not marked in."),
    "noup": _("OSDs that start are not marked up."),
    "nodown": _("Failed OSDs are not marked down, which can block I/O."),
    "nobackfill": _("Backfilling is suspended."),
    "norebalance": _("Rebalancing is suspended."),
    "norecover": _("Recovery is suspended."),
    "noscrub": _("Scrubbing is suspended."),
    "nodeep-scrub": _("Deep scrubbing is suspended."),
    "notieragent": _("Cache tiering is suspended."),
    "pause": _("All reads and writes stop, and guests with disks on Ceph freeze."),
}


def table(state: State) -> TableView:
    active = {"pause" if each.startswith("pause") else each for each in state.summary["flags"]}  # pauserd, pausewr
    statuses = {True: status_cell("warning", _("On")), False: status_cell("plain", _("Off"))}
    on_flag = partial(Action, keys=("flag",), guard=MODIFY_CLUSTER)
    return TableView(
        "flags",
        _("Flags"),
        (
            Column("flag", _("Name"), "name"),
            Column("status", _("Status"), "template"),
            Column("what", _("Effect"), "label"),
        ),
        loaded({"flag": name, "status": statuses[name in active], "what": text} for name, text in EFFECTS.items()),
        row_actions=(
            on_flag(
                "set",
                _("Set flag"),
                ApiCall("PUT", _FLAG, {"value": "1"}),
                applies=lambda row: row["flag"] not in active,
                dangerous=True,
                dialog=Dialog(template="ceph/_flag.html"),
            ),
            on_flag(
                "clear",
                _("Clear flag"),
                ApiCall("PUT", _FLAG, {"value": "0"}),
                applies=lambda row: row["flag"] in active,
                immediate=True,
            ),
        ),
        intro=_("Maintenance, reboots and updates need no flag: Quire sets noout for that node."),
    )
