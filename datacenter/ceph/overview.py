"""The Overview tab: health, capacity, recovery, rates and a map of the OSDs."""

from __future__ import annotations

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from datacenter.ceph import osds
from datacenter.ceph.state import Row, State
from datacenter.charts import catalog

STATES = {
    "ok": ("good", _("Healthy")),
    "warning": ("warning", _("Warning")),
    "error": ("bad", _("Error")),
    "unknown": ("unknown", _("Unknown")),
}
_HEADLINES = {
    "ok": _("Ceph is healthy"),
    "warning": _("Ceph needs attention"),
    "error": _("Ceph needs immediate attention"),
    "unknown": _("Ceph's status is unknown"),
}
_LEVELS = {"error": "bad", "warning": "warning", "info": "info"}
# The tab with the fix, by the first word of a health check's code.
_SERVICES, _POOLS = ("services", _("Services")), ("pools", _("Pools"))
_FIXED_IN = {
    "OSD": ("osds", _("OSDs")),
    "OSDMAP": ("configuration", _("Flags")),
    "MON": _SERVICES,
    "MGR": _SERVICES,
    "MDS": _SERVICES,
    "FS": _SERVICES,
    "POOL": _POOLS,
}


def health(state: State) -> Row:
    """A half-built cluster has warnings that need no action, so they are hidden while the deployment runs."""
    summary = state.summary
    is_building = state.is_deploying and state.operation is not None and state.operation["state"] != "failed"
    if summary["state"] == "none" or (is_building and not summary["storage"]):
        return {}
    findings = []
    for each in (*summary["checks"], *summary["notices"]):
        place = _FIXED_IN.get(each["code"].partition("_")[0]) if state.is_managed and state.is_responding else None
        link = {"url": state.url(place[0]), "place": place[1]} if place else {}
        findings.append({**each, "level": "info" if each["is_muted"] else _LEVELS[each["severity"]], **link})
    return {
        "level": STATES[summary["state"]][0],
        "headline": _HEADLINES[summary["state"]],
        "tolerance": summary["capacity"]["tolerance"] if summary["capacity"] else "",
        "versions": summary["versions"],
        "findings": findings,
    }


def fragments(state: State) -> dict[str, Row]:
    summary = state.summary
    found = {
        "recovery": {**summary["recovery"], "rates": summary["rates"]} if summary["recovery"] else {},
        "figures": _figures(state),
        "charts": charts(summary["storage"]),
        "map": {"hosts": osds.tree(state)},
    }
    is_shown = state.is_responding and not (state.is_deploying and state.is_managed)
    return {name: part if is_shown else {} for name, part in found.items()}


def charts(storage: str) -> Row:
    """The context of charts/_panel.html."""
    args = [storage] if storage else []
    return {
        "subject": "ceph",
        "charts": catalog.CEPH,
        "timeframes": {"recent": catalog.TIMEFRAMES["recent"]},
        "source": reverse("ceph-history", args=args),
        "url": reverse("ceph-charts", args=args),
    }


def _figures(state: State) -> Row:
    summary, found = state.summary, {}
    if capacity := summary["capacity"]:
        usable, raw = capacity["stored"] + capacity["available"], capacity["raw_total"]
        shares = {"share": capacity["stored"] / (usable or 1), "raw_share": capacity["raw_used"] / (raw or 1)}
        found = {**capacity, "usable": usable, **shares}
    pgs = summary["pg_states"]
    clean = sum(count for name, count in pgs.items() if "clean" in name and "stale" not in name)
    return {
        "capacity": found,
        "osds": _count(sum(each["is_up"] for each in summary["osds"]), len(summary["osds"])),
        "monitors": _count(sum(each["is_up"] for each in summary["monitors"]), len(summary["monitors"])),
        "pgs": _count(clean, sum(pgs.values())),
        "urls": {name: state.url(name) for name in ("osds", "services", "pools")},
    }


def _count(good: int, total: int) -> Row:
    return {"good": good, "total": total, "level": "warning" if good < total else ""}
