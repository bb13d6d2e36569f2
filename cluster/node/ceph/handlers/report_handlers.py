"""Reads Ceph's status, lists and settings. They are never cached, because scripts decide by them."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from cluster.ceph import api_reports, config, placement, redaction, releases
from cluster.ceph.api_reports import VERSIONS, Row, picked
from cluster.control import ceph_requests as requests
from cluster.control.ceph_requests import CephReport
from cluster.errors import Unavailable
from cluster.node.access import require
from cluster.node.ceph.handlers.base import CephHandlers, may_audit
from cluster.node.dispatch import handles

LOG_FILE, LOG_BYTES, LOG_LINES = Path("/var/log/ceph/ceph.log"), 512 << 10, 5000
_DUMPS: dict[str, tuple[str, Callable[[Row], list[Row]]]] = {
    "mon": ("mon dump", api_reports.monitors),
    "mgr": ("mgr dump", api_reports.managers),
    "mds": ("fs dump", api_reports.metadata_servers),
}


@dataclass(frozen=True)
class ReportHandlers(CephHandlers):
    """`through_storage` reports on the cluster behind a storage, with that storage's key."""

    through_storage: Callable[[CephReport], Awaitable[Row | list[Row]]]
    is_simulated: bool

    @handles(CephReport, may_audit)
    async def report(self, request: CephReport) -> Row | list[Row]:
        own = (each.name for each in self.ceph.storages.all() if not each.properties.get("monhost"))
        if not config.is_deployed(self.tree) or request.storage not in ("", *own):
            return await self.through_storage(request)
        match request.report:
            case "status":
                return await self._status()
            case "pool":
                return await self._pools()
            case "osd":
                return await self._osds()
            case "mon":
                return await self._services("mon")

    @handles(requests.ReadCeph, may_audit)
    async def read(self, request: requests.ReadCeph) -> Row | list[Row] | str:
        views: dict[str, Callable[[], Awaitable[Row | list[Row] | str]]] = {
            "mgr": lambda: self._services("mgr"),
            "mds": lambda: self._services("mds"),
            "fs": self._file_systems,
            "rules": self._rules,
            "crush": lambda: self.client().crush_text(),
            "releases": self._releases,
            "cfg/raw": self._conf,
            "cfg/db": self._database,
            "metadata": self._metadata,
            "versions": self._versions,
        }
        return await views[request.view]()

    @handles(requests.ReadCephValues, require.audit)
    async def values(self, request: requests.ReadCephValues) -> dict[str, dict[str, str]]:
        """Proxmox VE spells sections and names with dashes here."""
        stored = await self._database() if config.check_deployed(self.tree).is_established else []
        settings = [(each["section"], each["name"], each["value"]) for each in stored if not each["mask"]]
        settings += [
            (section, *pair) for section, pairs in config.sections(self.tree).items() for pair in pairs.items()
        ]
        wanted, found = set(map(_dashed, request.names)), dict[str, dict[str, str]]()
        for section, name, value in settings:
            if _dashed(f"{section}:{name}") in wanted:
                found.setdefault(_dashed(section), {})[_dashed(name)] = redaction.in_setting(name, value)
        return found

    @handles(requests.ReadCephLog, require.on_node("Sys.Syslog"))
    async def log(self, _request: requests.ReadCephLog) -> list[str]:
        """Without the audit channel, which has the arguments of commands."""
        config.check_deployed(self.tree)
        has_file = any(each.kind == "mon" for each in placement.daemons_of(self.tree, self.ceph.context.node))
        if has_file and not self.is_simulated and (lines := await asyncio.to_thread(_log_tail)):
            return lines  # Ceph 16 itself returns only 50
        entries = await self.client().command("log last", num=LOG_LINES, level="debug", channel="cluster")
        fields = ("stamp", "name", "channel", "priority", "message")
        return [redaction.in_text(" ".join(picked(each, *fields).values())) for each in entries or ()]

    async def _status(self) -> Row:
        command = self.client().command
        status = await command("status")
        managers = picked(await command("mgr dump"), "epoch", "active_name", "active_addr", "active_gid", "standbys")
        managers["standbys"] = [picked(each, "gid", "name") for each in managers["standbys"]]
        health, monitors = await command("health", detail="detail"), await command("mon dump")
        return {**status, "health": health, "monmap": monitors, "mgrmap": status["mgrmap"] | managers}

    async def _pools(self) -> list[Row]:
        dump, df, rules = [await self.client().command(each) for each in ("osd dump", "df", "osd crush rule dump")]
        return api_reports.pools(dump, df, rules, await self.optional("osd pool autoscale-status") or ())

    async def _osds(self) -> Row:
        tree, dump, metadata = [await self.client().command(f"osd {each}") for each in ("tree", "dump", "metadata")]
        df = await self.optional("osd df") or {}
        perf = (df and await self.optional("osd perf")) or {}
        latencies = perf.get("osdstats", {}).get("osd_perf_infos", ())
        return api_reports.osd_tree(tree, dump, df.get("nodes", ()), metadata, latencies)

    async def _services(self, kind: str) -> list[Row]:
        """The records add those that are stopped, and list all of them while Ceph is down."""
        live, metadata, state = list[Row](), list[Row](), "unknown"
        if config.check_deployed(self.tree).is_established:
            prefix, rows_of = _DUMPS[kind]
            with contextlib.suppress(Unavailable):
                live, state = rows_of(await self.client().command(prefix)), "stopped"
                metadata = await self.client().command(f"{kind} metadata") or []
        absent = {"state": state} | ({"addr": "", "rank": -1, "quorum": 0} if kind == "mon" else {})
        hosts = {each.id: node for each, node in placement.all_daemons(self.tree).items() if each.kind == kind}
        rows: dict[str, Row] = {
            name: {"name": name, "host": node, "service": 1, "direxists": 1} for name, node in hosts.items()
        }
        for each in live:
            rows.setdefault(each["name"], {}).update(each | ({"state": "running"} if each.get("quorum") else {}))
        known = {each["name"]: picked(each, "addr", *VERSIONS, host="hostname") for each in metadata}
        return [absent | known.get(name, {}) | rows[name] for name in sorted(rows)]

    async def _file_systems(self) -> list[Row]:
        return [each | {"data_pool": each["data_pools"][0]} for each in await self.client().command("fs ls")]

    async def _rules(self) -> list[Row]:
        return [{"name": each["rule_name"]} for each in await self.client().command("osd crush rule dump")]

    async def _releases(self) -> list[Row]:
        offered, today = releases.major_of(await self.ceph.host.available_version()), datetime.now(UTC).date()
        return [
            {
                "release": each.name,
                "version": f"{each.major}.2",
                **dict.fromkeys(("available", "is-default"), int(each.major == offered)),
                "unsupported": int(today > each.end_of_life),
            }
            for each in releases.RELEASES
        ]

    async def _conf(self) -> str:
        config.check_deployed(self.tree)
        return redaction.in_conf(config.text(self.tree))

    async def _database(self) -> list[Row]:
        return [
            {
                **each,
                "value": redaction.in_setting(each["name"], each["value"]),
                "can_update_at_runtime": int(each["can_update_at_runtime"]),
            }
            for each in await self.client().command("config dump") or ()
        ]

    async def _metadata(self) -> Row:
        found: dict[str, Any] = {"node": {}}
        for kind in ("mds", "osd", "mgr", "mon"):
            rows = await self.client().command(f"{kind} metadata") or []
            placed = [each for each in rows if "hostname" in each]
            found[kind] = rows if kind == "osd" else {f"{each['name']}@{each['hostname']}": each for each in placed}
            found["node"] |= {each["hostname"]: _version(each.get("ceph_version", "")) for each in placed}
        return found

    async def _versions(self) -> Row:
        return picked(await self._metadata(), "node") if config.is_established(self.tree) else {"node": {}}


def _log_tail() -> list[str]:
    """The directory belongs to the user ceph, so a link is not followed."""
    try:
        with open(os.open(LOG_FILE, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            start = file.seek(max(file.seek(0, os.SEEK_END) - LOG_BYTES, 0))
            lines = file.read(LOG_BYTES).decode(errors="replace").splitlines()
    except OSError:
        return []
    return [redaction.in_text(each) for each in lines[1 if start else 0 :]]


def _dashed(text: str) -> str:
    return text.replace("_", "-")


def _version(text: str) -> Row:
    """From `ceph version 18.2.7 (COMMIT) reef (stable)`."""
    short = releases.short_version(text)
    return {
        "buildcommit": text.partition("(")[2].partition(")")[0],
        "version": {"str": short, "parts": short.split(".")},
    }
