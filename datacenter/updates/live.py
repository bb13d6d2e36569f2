"""The live topic of the Updates page."""

from __future__ import annotations

import contextlib

from cluster.control.update_requests import Turn
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.permission import AUDIT
from datacenter.live.topics import Update, topic
from datacenter.updates import progress

LINES_SHOWN = 200


@topic("rolling-update", permission=AUDIT)
async def rolling_update(update: Update) -> list[str]:
    context = await progress.context(update.request)
    turn = context["run"].current if context["run"] else None
    context["lines"] = await _log_tail(update, turn) if turn and turn.step in turn.tasks else []
    return [update.render(f"updates/_{name}.html", **context) for name in ("actions", "progress")]


async def _log_tail(update: Update, turn: Turn) -> list[str]:
    """Fetches only the new lines."""
    upid, state = turn.tasks[turn.step], update.state
    if state.get("upid") != upid:
        state.update(upid=upid, count=0, lines=[])
    given = {"node": turn.node, "upid": upid, "start": state["count"], "limit": 0}
    with contextlib.suppress(QuireError):  # the node is restarting
        rows = await internal_call.ask(update.request, "GET", "/nodes/{node}/tasks/{upid}/log", given)
        if (added := [each["t"] for each in rows]) != ["no content"]:
            state.update(count=state["count"] + len(added), lines=[*state["lines"], *added][-LINES_SHOWN:])
    return list(state["lines"])
