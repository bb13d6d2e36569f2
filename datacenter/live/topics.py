"""Live topics: fragments that are rendered for one user and pushed to the pages that subscribe to them.

A package registers a topic in its `live.py` with `@topic("name")`, and a page subscribes with `data-live="name"` or
`data-live="name/argument"`. The function runs with the user's permissions, so it can share code with the page's view.
"""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import logging
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from django.template.loader import render_to_string

from cluster.deadline import time_limit
from cluster.errors import QuireError
from datacenter.api.call import Call
from datacenter.api.permission import SIGNED_IN, Permission, permitted
from datacenter.live.snapshot import Snapshot
from datacenter.pages import cluster_context

logger = logging.getLogger(__name__)

PAUSE_S_MIN = 0.02  # between two updates; a slow topic pauses for as long as its last update took


@dataclass(frozen=True, slots=True)
class Update:
    """The argument of a topic's function.

    `before` is the snapshot of the previous update, None in the first one. `metrics_only` means that nothing but
    metrics and task progress has changed since. `state` belongs to the function and lasts as long as the subscription.
    `run_again` requests another update after the topic's interval, even if nothing changes.
    """

    request: Any
    argument: str
    snapshot: Snapshot
    before: Snapshot | None
    metrics_only: bool
    state: dict[str, Any]
    run_again: Callable[[], None]

    def render(self, template: str, **context: Any) -> str:
        """A fragment whose root element has an id and `{% oob %}`."""
        common = {**cluster_context(self.snapshot), "user": self.request.quire_user, "pushed": True}
        return render_to_string(template, {**common, **context})


Renderer = Callable[[Update], Awaitable[Iterable[str]]]


@dataclass(frozen=True, slots=True)
class Topic:
    """A registered function. Changes of metrics alone reach it at most once in `interval_s`.

    With a `subject`, it follows the changes of that subject instead of the metrics."""

    render: Renderer
    permission: Permission
    interval_s: float
    subject: str = ""


_topics: dict[str, Topic] = {}


def topic(
    name: str, *, permission: Permission = SIGNED_IN, interval_s: float = 1.0, subject: str = ""
) -> Callable[[Renderer], Renderer]:
    def register(render: Renderer) -> Renderer:
        _topics[name] = Topic(render, permission, interval_s, subject)
        return render

    return register


@cache
def registered() -> dict[str, Topic]:
    for path in sorted(Path(__file__).parent.parent.glob("*/live.py")):
        importlib.import_module(f"datacenter.{path.parent.name}.live")
    return _topics


class Subscription:
    """One page's subscription to one topic. Changes that arrive during an update are merged into the next one."""

    def __init__(self, topic: Topic, argument: str, request: Any) -> None:
        self._topic, self._argument, self._request = topic, argument, request
        self._changed, self._state_changed = asyncio.Event(), asyncio.Event()
        self._before: Snapshot | None = None
        self._state: dict[str, Any] = {}
        self._sent: set[str] = set()
        self.notify(metrics_only=False)

    def notify(self, *, metrics_only: bool, subjects: frozenset[str] = frozenset()) -> None:
        if metrics_only and self._topic.subject and self._topic.subject not in subjects:
            return
        self._changed.set()
        if not metrics_only:
            self._state_changed.set()

    async def run(self, latest: Callable[[], Snapshot | None], send: Callable[[list[str]], Awaitable[None]]) -> None:
        while True:
            await self._changed.wait()
            metrics_only, began_s = not self._state_changed.is_set(), time.process_time()
            self._changed.clear()
            self._state_changed.clear()
            snapshot = latest()
            fragments = await self._update(snapshot, metrics_only) if snapshot is not None else []
            pause_s = max(PAUSE_S_MIN, min(time.process_time() - began_s, self._topic.interval_s))
            if fragments:
                await send(fragments)
            if metrics_only:
                pause_s = 0.0  # the interval limits these, and a change of state must not wait behind one
            await asyncio.sleep(pause_s)
            with contextlib.suppress(TimeoutError):
                async with time_limit(self._topic.interval_s - pause_s):
                    await self._state_changed.wait()

    async def _update(self, snapshot: Snapshot, metrics_only: bool) -> list[str]:
        """The fragments that differ from those of the previous update."""
        metrics_only = metrics_only and self._before is not None
        update = Update(
            self._request, self._argument, snapshot, self._before, metrics_only, self._state, self._changed.set
        )
        try:
            if not await permitted(Call.of(self._request), self._topic.permission):
                return []
            fragments = list(await self._topic.render(update))
        except QuireError:
            self._before = None  # the daemon is unreachable or the object is gone: start over
            update.run_again()
            return []
        except Exception:
            logger.exception("a live topic failed")
            self._before = None
            return []
        known, self._sent, self._before = self._sent, set(fragments), snapshot
        return [fragment for fragment in fragments if fragment not in known]
