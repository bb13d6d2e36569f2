"""The OSD tree by host and device class, and the actions on an OSD."""

from __future__ import annotations

from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.ceph.summary_types import OsdRow, Summary
from cluster.control.preview_requests import Consequence
from datacenter.ceph import changes, daemons
from datacenter.ceph.state import ON_NODE, ROOT_ONLY, Row, State, loaded, read
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog
from datacenter.sheets.fields import Field
from datacenter.sheets.tables import TableView

_OSD = f"{ON_NODE}/osd/{{osdid}}"


def rows(summary: Summary) -> list[Row]:
    return [_row(each) for each in sorted(summary["osds"], key=itemgetter("host", "device_class", "id"))]


def tree(state: State) -> list[Row]:
    hosts = []
    for host, group in groupby(rows(state.summary), itemgetter("host")):
        osds = list(group)
        classes = [_branch(name, list(each)) for name, each in groupby(osds, itemgetter("device_class"))]
        more = {"url": state.url("osds", node=host), "noout": host in state.summary["noout_hosts"]}
        hosts.append({**_branch(host, osds), "classes": classes, **more})
    return hosts


def _branch(name: str, osds: list[Row]) -> Row:
    measured = [each for each in osds if each["share"] is not None]
    used = sum(each["share"] * each["size"] for each in measured)
    share = used / sum(each["size"] for each in measured) if measured else None
    up = sum(each["is_up"] for each in osds)
    level = "good" if all(each["level"] == "good" for each in osds) else "warning" if up else "bad"
    size = sum(each["size"] for each in osds)
    return {"name": name, "osds": osds, "up": up, "size": size, "share": share, "level": level}


def _row(osd: OsdRow) -> Row:
    """The usage is rounded as it is displayed, so that not every write causes a live update."""
    level, status = _status(osd)
    share = round(osd["used"] / osd["size"], 2) if osd["is_up"] and osd["size"] and osd["used"] is not None else None
    keys = {"osdid": str(osd["id"]), "node": osd["host"], "service": f"osd.{osd['id']}"}
    return {**osd, **keys, "label": keys["service"], "level": level, "status": status, "share": share, "used": None}


def _status(osd: OsdRow) -> tuple[str, str]:
    """In Ceph's terms, which are the same in every language."""
    if osd["is_destroyed"]:
        return "bad", "destroyed"
    if osd["is_up"]:
        return ("good", "up / in") if osd["is_in"] else ("warning", "up / out")
    return "bad", "down / in" if osd["is_in"] else "down / out"


def table(state: State) -> TableView:
    """It serves only the menus and dialogs; ceph/_osds.html draws the tree."""
    on_osd = partial(Action, keys=("osdid",), guard=MODIFY_CLUSTER)
    actions = (
        changes.REPLACE_DISK,
        on_osd(
            "in",
            _("Mark in"),
            ApiCall("POST", f"{_OSD}/in", state.via),
            applies=lambda row: not row["is_in"] and not row["is_destroyed"],
            dialog=Dialog(_("Ceph moves data back to this OSD.")),
        ),
        on_osd(
            "out",
            _("Mark out"),
            ApiCall("POST", f"{_OSD}/out", state.via),
            applies=lambda row: row["is_in"],
            dialog=Dialog(_("Ceph moves the data of this OSD to other OSDs.")),
            check=partial(_preview_out, state),
        ),
        on_osd(
            "scrub",
            _("Scrub"),
            ApiCall("POST", f"{_OSD}/scrub", state.via),
            (Field("deep", _("Deep scrub"), "check", _("Also reads all data and verifies its checksums.")),),
            applies=lambda row: row["is_up"],
            done=_("Scrub requested"),
        ),
        *daemons.controls(state),
        Action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", _OSD),
            (Field("cleanup", _("Wipe disk"), "check", value=True),),
            ("node", "osdid"),
            _("Delete OSD"),
            dangerous=True,
            guard=ROOT_ONLY,
            dialog=Dialog(_("First mark the OSD out, wait for the recovery, and stop the OSD.")),
            check=partial(daemons.check_deletion, state, "osd", "osdid"),
        ),
    )
    return TableView("osds", _("OSDs"), (), loaded(rows(state.summary)), row_actions=actions)


async def _preview_out(state: State, request: Any, params: Row) -> list[Consequence]:
    found: list[Consequence] = await read(request, state, "osd/{osdid}/out-preview", osdid=params["osdid"])
    return found
