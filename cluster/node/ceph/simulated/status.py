"""The health, placement groups and activity of the simulated cluster, in the shape of `ceph status`."""

from __future__ import annotations

import math
import time
from collections import Counter

from cluster.node.ceph.simulated import placement
from cluster.node.ceph.simulated.state import RECOVERY_S, Row, State

OBJECT_BYTES = 4 << 20
MOVED = 0.01  # of the data, in each recovery


def status(state: State) -> Row:
    managers, stored = state.running("mgr"), sum(map(state.stored, state.pools))
    return {
        "fsid": state.fsid,
        "health": health(state),
        "quorum_names": state.quorum(),
        "monmap": {"epoch": state.epoch, "num_mons": len(state.monitors)},
        "mgrmap": {"available": bool(managers), "num_standbys": len(managers[1:])},
        "fsmap": {"epoch": state.epoch},
        "osdmap": {
            "epoch": state.epoch,
            "num_osds": len(state.osds),
            "num_up_osds": len(state.running("osd")),
            "osd_up_since": max((each.up_from for each in state.osds.values()), default=0),
            "num_in_osds": sum(each.is_in for each in state.osds.values()),
        },
        "pgmap": {
            "pgs_by_state": [{"state_name": name, "count": count} for name, count in _pg_states(state).items()],
            "num_pgs": sum(_pg_states(state).values()),
            "num_pools": len(state.pools),
            "num_objects": stored // OBJECT_BYTES,
            "data_bytes": stored,
            "bytes_total": state.total(),
            "bytes_used": state.used(),
            "bytes_avail": state.total() - state.used(),
            **_activity(state),
        },
    }


def health(state: State) -> Row:
    pgs = _pg_states(state)
    down = [f"osd.{each}" for each in state.holders() if not state.is_up(f"osd.{each}")]
    found = {
        "MON_DOWN": [f"mon.{each} is down (out of quorum)" for each in state.monitors if each not in state.quorum()],
        "MGR_DOWN": [] if state.running("mgr") else ["no active mgr"],
        "OSD_DOWN": [f"{each} is down" for each in down],
        "OSDMAP_FLAGS": [f"{each} flag(s) set" for each in state.flags],
        "OSD_FLAGS": [f"{'' if '.' in each else 'host '}{each} has flags noout" for each in state.noout],
        "PG_DEGRADED": [f"{count} pgs undersized" for name, count in pgs.items() if "undersized" in name],
        "PG_AVAILABILITY": [f"{count} pgs inactive" for name, count in pgs.items() if "active" not in name],
    }
    checks = {
        code: {
            "severity": "HEALTH_WARN",
            "summary": {"message": "; ".join(lines), "count": len(lines)},
            "detail": [{"message": each} for each in lines],
        }
        for code, lines in found.items()
        if lines
    }
    return {"status": "HEALTH_WARN" if checks else "HEALTH_OK", "checks": checks, "mutes": []}


def _pg_states(state: State) -> Counter[str]:
    counts = Counter[str]()
    for pool in state.pools.values():
        for group in placement.groups(state, pool):
            moving = math.ceil(group.weight * state.recovery_left() / 3) if group.state == "active+clean" else 0
            counts.update({"active+remapped+backfilling": moving, group.state: group.weight - moving})
    return +counts


def _activity(state: State) -> dict[str, int]:
    if not (copies := state.used() // OBJECT_BYTES):
        return {}
    reads, writes = (int(mean * (1 + math.sin(time.time() / period_s) / 2)) for mean, period_s in ((900, 23), (400, 9)))
    moved = math.ceil(copies * MOVED / RECOVERY_S) if state.recovery_left() else 0
    missing = sum(
        state.stored(name) * (each["size"] - placement.copies(state, each)) for name, each in state.pools.items()
    )
    return {
        "read_op_per_sec": reads,
        "write_op_per_sec": writes,
        "read_bytes_sec": reads << 16,
        "write_bytes_sec": writes << 15,
        "degraded_objects": missing // OBJECT_BYTES,
        "misplaced_objects": math.ceil(copies * MOVED * state.recovery_left()),
        "recovering_objects_per_sec": moved,
        "recovering_bytes_per_sec": moved * OBJECT_BYTES,
    }
