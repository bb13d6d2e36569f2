"""The cluster-wide flags of the OSD map."""

from __future__ import annotations

from collections.abc import Collection

from cluster.message import Message

DESCRIPTIONS: dict[str, str] = {
    "nobackfill": Message("Suspend backfilling."),
    "nodeep-scrub": Message("Suspend deep scrubbing."),
    "nodown": Message("Do not mark failed OSDs as down."),
    "noin": Message("Do not mark starting OSDs as in."),
    "noout": Message("Do not mark stopped OSDs as out."),
    "norebalance": Message("Suspend rebalancing."),
    "norecover": Message("Suspend recovery."),
    "noscrub": Message("Suspend scrubbing."),
    "notieragent": Message("Suspend cache tiering."),
    "noup": Message("Do not let starting OSDs join."),
    "pause": Message("Stop all reads and writes, including those of guests."),
}


def is_set(name: str, flags: Collection[str]) -> bool:
    return name in flags or (name == "pause" and ("pauserd" in flags or "pausewr" in flags))
