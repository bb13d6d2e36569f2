"""Keeps an open Summary current. The topic's argument is the node whose failure the map previews."""

from __future__ import annotations

import time
from typing import Any

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, ROOT, permitted
from datacenter.live.topics import Update, topic
from datacenter.summary import checklist, context, facts

FRAGMENTS = (
    "summary/_health.html",
    "summary/_tiles.html",
    "summary/_attention.html",
    "summary/_busiest.html",
    "summary/_map_loads.html",
    "charts/_sample.html",
)
RELOAD_S = 60.0  # backup status and the next run also change with time
REST_PER_WORK, REST_MAX_S = 4.0, 2.0  # a burst of changes keeps the daemon busy for about a fifth of the time


@topic("summary", permission=AUDIT)
async def summary(update: Update) -> list[str]:
    state = update.state
    if update.before is None:
        state.clear()
    await _refresh(update)
    if state["stale"]:
        update.run_again()
    values = context.build(update.snapshot.cluster, state["facts"], update.argument, state["preview"])
    fragments = [update.render(template, **values) for template in FRAGMENTS]
    is_root = await permitted(Call.of(update.request), ROOT)
    fragments.append(update.render("summary/_membership.html", is_root=is_root))
    return [*fragments, update.render("summary/_checklist.html", steps=state.get("steps")), *_map(update, values)]


async def _refresh(update: Update) -> None:
    """Reload the configuration after a change. A reload that has to wait is made with a later update."""
    state, cluster, began_s = update.state, update.snapshot.cluster, time.monotonic()
    if not update.metrics_only or began_s > state["loaded_s"] + RELOAD_S:
        state["stale"] = True
    if not state["stale"] or began_s < state.get("rested_s", 0.0):
        return
    state["facts"] = await facts.load(update.request)
    state["preview"] = await context.load_preview(update.request, cluster, update.argument)
    failed = bool(state["facts"].problem)
    if state.get("steps") != [] and not failed:  # a checklist that has gone does not return to an open page
        state["steps"] = await checklist.steps(update.request, cluster, state["facts"])
    now_s = time.monotonic()
    state.update(stale=failed, loaded_s=now_s, rested_s=now_s + min(REST_MAX_S, REST_PER_WORK * (now_s - began_s)))


def _map(update: Update, values: dict[str, Any]) -> list[str]:
    """The whole map if its nodes or its verdict changed; otherwise each node's usage and the rows that changed."""
    state, preview, failure = update.state, values["preview"], values["failure"]
    down = failure and {reason: [(one.vmid, one.name) for one in guests] for reason, guests in failure.down.items()}
    nodes = [(row.node, row.state) for row in values["map_rows"]]
    outline = (nodes, update.snapshot.cluster.in_cluster, values["may_drag"], preview, down, failure and failure.moved)
    was_outline, were_rows = state.get("map", (None, ()))
    state["map"] = (outline, values["map_rows"])
    if outline != was_outline:
        return [update.render("summary/_map.html", **values)]
    fragments = [update.render("summary/_map_usage.html", node=node) for _row, node in values["map_nodes"]]
    changed = [row for row, was in zip(values["map_rows"], were_rows, strict=True) if row != was]
    return fragments + [update.render("summary/_map_blocks.html", **values, row=row) for row in changed]
