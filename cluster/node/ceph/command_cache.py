"""Keeps polling cheap: a large map is read again only when its part of `ceph status` changes, or when it is old."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.reading import DENIED, Command

_AGE_MAX_S = {"osd df": 10.0, "df": 10.0, "pg dump": 10.0, "health": 30.0, "osd metadata": 300.0}
_DEFAULT_AGE_MAX_S = 60.0
_IDLE_FACTOR = 5


class _Entry(NamedTuple):
    version: object
    read_s: float
    age_max_s: float
    answer: Any


class CommandCache:
    """For `read_maps`, which starts with `status`. While `is_idle`, unchanged maps are kept longer."""

    def __init__(self, command: Command, now_s: Callable[[], float]) -> None:
        self._command, self._now_s = command, now_s
        self.is_idle = False
        self._status: Mapping[str, Any] = {}
        self._entries: dict[str, _Entry] = {}

    def clear(self) -> None:
        self._entries = {}

    async def command(self, prefix: str, **arguments: object) -> Any:
        if prefix == "status":
            self._status = await self._command(prefix)
            return self._status
        entries, version = self._entries, _version(prefix, self._status)
        entry = entries.pop(prefix, None)
        if entry is None or entry.version != version or self._is_old(entry):
            try:
                answer = await self._command(prefix, **arguments)
            except CephRefusal as refusal:
                if refusal.errno not in DENIED:
                    raise
                entry = _Entry(version, self._now_s(), _DEFAULT_AGE_MAX_S, None)  # each denial is in Ceph's audit log
            else:
                entry = _Entry(version, self._now_s(), _AGE_MAX_S.get(prefix, _DEFAULT_AGE_MAX_S), answer)
        entries[prefix] = entry
        return entry.answer

    def _is_old(self, entry: _Entry) -> bool:
        return self._now_s() - entry.read_s >= entry.age_max_s * (_IDLE_FACTOR if self.is_idle else 1)


def _version(prefix: str, status: Mapping[str, Any]) -> object:
    osds, pgs = status.get("osdmap", {}), status.get("pgmap", {})
    # The epoch changes every second during a recovery.
    members = [osds.get(key) for key in ("num_osds", "num_up_osds", "num_in_osds", "osd_up_since")]
    match prefix.split():
        case ["health"]:
            return status["health"], members, status.get("quorum_names")
        case ["mon", _]:
            return status.get("monmap"), status.get("election_epoch"), status.get("quorum_names")
        case ["mgr", _]:
            return status.get("mgrmap")
        case ["fs" | "mds", _]:
            return status.get("fsmap")
        case ["pg", _]:
            return members, [each["state_name"] for each in pgs.get("pgs_by_state", ())]
        case ["osd", "metadata"]:
            return members
        case [*_, "df"]:
            return members, status.get("mgrmap"), pgs.get("num_pools"), pgs.get("bytes_total")
    return osds
