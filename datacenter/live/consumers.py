"""The WebSocket of one open page: who may open it, what the page may send, and what it receives.

A page sends JSON with these keys: `seen`, how many more messages it has applied; `watch`, the task whose log it shows
(or `check:` and the ID of a check); `node`, the node that it is about; `whole`, that it missed a change and needs a
snapshot; `topics` and `restart`, its subscriptions. It receives HTML fragments from `render.py` and `topics.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import io
import logging
from typing import Any
from urllib.parse import parse_qs

import msgspec
from channels.generic.websocket import AsyncWebsocketConsumer
from django.core.handlers.asgi import ASGIRequest
from django.http import parse_cookie
from django.utils import translation

from cluster.control.check_requests import CheckState
from cluster.control.task_requests import TaskLog
from cluster.deadline import time_limit
from cluster.errors import Forbidden, NotFound, QuireError, Unauthenticated
from cluster.secret import Secret
from datacenter import gateway
from datacenter.access import cookie, rights, tickets
from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.language.middleware import known
from datacenter.live import origin, render, topics
from datacenter.live.feed import feed
from datacenter.live.send_queue import Fragments, Item, LogLines, Resync, SendQueue
from datacenter.tasks.log import Shown, read_log

logger = logging.getLogger(__name__)

# Close codes of our own: a page does not come back by itself after these (see static/js/live.js).
NOT_SIGNED_IN, FOREIGN_ORIGIN, NOT_UNDERSTOOD = 4401, 4403, 4400
INTERNAL_ERROR, TRY_AGAIN_LATER = 1011, 1013
RIGHTS_CHANGED = 1012  # the page comes back by itself, and is told what is for its user now
MESSAGE_CHARS_MAX, NAME_CHARS_MAX = 4096, 256
CHECK = "check:"  # before the id of a check, where a page shows one instead of a task's log
TOPICS_MAX = 8
PULSE_S = 10.0  # a page hears something at least this often, to know that its socket lives
RECHECK_S = 1.5  # a ticket that was ended, or a right that was taken away, ends its sockets within two seconds


class Said(msgspec.Struct, forbid_unknown_fields=True):
    """What a page may say."""

    seen: int = 0
    watch: str | None = None
    node: str | None = None
    whole: bool = False
    topics: list[str] | None = None
    restart: list[str] = []


class LiveConsumer(AsyncWebsocketConsumer):
    """Lives as long as the socket does."""

    channel_layer_alias = "none"  # the feed subscribes, once for all sockets

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.outlet: SendQueue | None = None
        self.log: Shown | None = None
        self.node = self.user = ""
        self.language = known("")
        self.may_look = False
        self.at = ""  # what the page shows already: nothing else is sent to begin with when that is still so
        self._jobs: list[asyncio.Task[None]] = []
        self._request: Any = None
        self._subscriptions: dict[str, tuple[topics.Subscription, asyncio.Task[None]]] = {}

    async def connect(self) -> None:
        if not origin.is_own(self.scope["headers"]):
            await self.close(FOREIGN_ORIGIN)
            return
        try:
            ticket = await cookie.read(_cookies(self.scope["headers"]))
            gateway.shown_by.set(ticket)
            refusal = await _refusal(ticket)
        except QuireError:
            ticket, refusal = Secret(), TRY_AGAIN_LATER
        await self.accept()  # only an accepted socket can tell the page why it closes
        if refusal:
            await self.close(refusal)
            return
        asked = parse_qs(self.scope["query_string"].decode("latin-1"))
        self.at = asked.get("at", [""])[0]
        self.language = known(asked.get("language", [""])[0])
        translation.activate(self.language)  # for this socket's own tasks
        self._request = ASGIRequest({**self.scope, "method": "GET", "scheme": "https"}, io.BytesIO())
        self._request.quire_user = None
        self.outlet = await feed().open(self.language)
        await self._look_up(ticket)
        self._start(self._send_all(self.outlet), "send to a page")
        self._start(self._stay_signed_in(ticket), "check a page's ticket")

    async def _look_up(self, ticket: Secret) -> None:
        """Whether the page's user may look at the cluster: what is told of it is for those alone."""
        with contextlib.suppress(QuireError):
            self._request.quire_user = await tickets.signed_in(ticket)
            self.user = self._request.quire_user.username
            self.may_look = await permitted(Call(self.user, ""), AUDIT)

    async def disconnect(self, code: int) -> None:
        outlet, self.outlet = self.outlet, None
        jobs = [*self._jobs, *(task for _, task in self._subscriptions.values())]
        self._jobs, self._subscriptions = [], {}
        for job in jobs:
            job.cancel()
        for job in jobs:
            with contextlib.suppress(asyncio.CancelledError):
                await job
        if outlet is not None:
            await feed().close(outlet)

    async def receive(self, text_data: str | None = None, bytes_data: bytes | None = None) -> None:
        if self.outlet is None:
            return
        try:
            said = _read(text_data)
        except ValueError:
            await self.close(NOT_UNDERSTOOD)
            return
        self.outlet.acknowledge(said.seen)
        if said.whole:
            self.outlet.offer(Resync())
        if said.topics is not None:
            self._subscribe(said.topics, said.restart)
        if said.node is not None:
            tells_nothing = said.node == render.MACHINES  # but that there is news
            self.node = said.node if self.may_look or tells_nothing else ""
            await self._send_each(self._node_page())
        if said.watch is not None and said.watch.startswith(CHECK):
            self.log = None
            await self._send_each(await self._check(said.watch.removeprefix(CHECK)))
        elif said.watch is not None:
            may_follow = self.may_look or self._is_own(said.watch)
            self.log = Shown(said.watch) if said.watch and may_follow else None
            await self._send_each(self._task_window())  # at once, or it could replace a newer status
            await self._send_each(await self._refill())

    # --- topics -------------------------------------------------------------------------------------------------------

    def _subscribe(self, names: list[str], restart: list[str]) -> None:
        for name in [name for name in self._subscriptions if name not in names or name in restart]:
            self._subscriptions.pop(name)[1].cancel()
        for name in names:
            key, _, argument = name.partition("/")
            if name not in self._subscriptions and (topic := topics.registered().get(key)):
                subscription = topics.Subscription(topic, argument, self._request)
                work = subscription.run(lambda: feed().snapshot, self._send_fragments)
                self._subscriptions[name] = subscription, asyncio.create_task(work, name=f"live topic {key}")

    async def _send_fragments(self, fragments: list[str]) -> None:
        for message in render.pack(fragments):
            if self.outlet is not None:
                await self.outlet.writable()
            await self._send_each((message,))

    # --- sending ------------------------------------------------------------------------------------------------------

    async def _send_all(self, outlet: SendQueue) -> None:
        try:
            await self._send_for_ever(outlet)
        except Exception:
            logger.exception("a page's socket is closed")
            await self.close(INTERNAL_ERROR)

    async def _send_for_ever(self, outlet: SendQueue) -> None:
        while True:
            try:
                async with time_limit(PULSE_S):
                    item = await outlet.take()
            except TimeoutError:
                await self._send_each((render.heartbeat(),))
                continue
            for subscription, _ in self._subscriptions.values():
                if isinstance(item, Fragments):
                    subscription.notify(metrics_only=item.metrics_only, subjects=item.subjects)
                elif isinstance(item, Resync):
                    subscription.notify(metrics_only=False)
            await self._send_each(await self._messages(item))

    async def _send_each(self, messages: tuple[str, ...]) -> None:
        if self.outlet is not None:
            self.outlet.sent(len(messages))
        for message in messages:
            await self.send(message)

    async def _messages(self, item: Item) -> tuple[str, ...]:
        if not self.may_look and not isinstance(item, LogLines):
            return self._little(item) + self._task_window()
        if isinstance(item, Fragments):
            return item.messages + self._news(item)
        if isinstance(item, Resync):
            return self._everything() + await self._refill()
        return await self._log_lines(item)

    def _little(self, item: Fragments | Resync) -> tuple[str, ...]:
        """For whoever may not look at the cluster: that changes arrive, and that there may be news of machines."""
        snapshot = feed().snapshot
        if snapshot is None:
            return ()
        if isinstance(item, Fragments):
            return self._news(item)
        return render.up_to_date(snapshot, feed().status)

    def _everything(self) -> tuple[str, ...]:
        following, at = feed(), self.at
        self.at = ""
        if following.snapshot is None:
            return ()
        if at == f"{following.snapshot.source}:{following.snapshot.number}":
            return render.up_to_date(following.snapshot, following.status)
        return following.render_snapshot(self.language) + self._node_page()

    def _news(self, item: Fragments) -> tuple[str, ...]:
        """For what this page shows and others do not."""
        snapshot = feed().snapshot
        return render.notice_if_changed(snapshot, item.subjects, self.node) if snapshot is not None else ()

    def _node_page(self) -> tuple[str, ...]:
        snapshot = feed().snapshot
        return render.change_notice(snapshot, self.node) if snapshot is not None and self.node else ()

    # --- a task's log -------------------------------------------------------------------------------------------------

    def _is_own(self, upid: str) -> bool:
        """A task's id names who started it; their tokens' tasks are theirs."""
        return "".join(upid.split(":")[-2:-1]).partition("!")[0] == self.user

    async def _log_lines(self, item: LogLines) -> tuple[str, ...]:
        value = item.change.value
        if self.log is None or value.get("upid") != self.log.upid:
            return ()
        lines = self.log.next_lines(value["first"], value["lines"])
        if lines is None:
            return await self._refill()
        return (render.log_lines(self.log.upid, lines),) if lines else ()

    def _task_window(self) -> tuple[str, ...]:
        """How the task stands: what was pushed while its window was on its way had no place on the page."""
        snapshot = feed().snapshot
        return render.task_window(snapshot, self.log.upid) if snapshot is not None and self.log is not None else ()

    async def _refill(self) -> tuple[str, ...]:
        """The whole log, for a page that begins to show it or has missed a line."""
        if self.log is None:
            return ()
        shown = self.log
        try:
            lines = read_log(await gateway.call(TaskLog(shown.upid, limit=0, user=self.user)))
        except (NotFound, Forbidden):
            self.log = None
            return ()
        except QuireError:
            return ()  # the daemon is away; when it is back everything is sent anew
        if not shown.filled_with(lines):
            return ()
        return (render.whole_log(shown.upid, lines),)

    async def _check(self, id_: str) -> tuple[str, ...]:
        """How a check stands that a page begins to show: from here on every page is told."""
        if not self.may_look:
            return ()
        try:
            return (render.findings(await gateway.call(CheckState(id=id_))),)
        except QuireError:
            return ()

    # --- staying ------------------------------------------------------------------------------------------------------

    async def _stay_signed_in(self, ticket: Secret) -> None:
        while True:
            await asyncio.sleep(RECHECK_S)
            tickets.forget(ticket)  # asked anew: what is kept of it may be as old as the time there is
            if await _refusal(ticket) == NOT_SIGNED_IN:
                await self.close(NOT_SIGNED_IN)
                return
            rights.forget(self.user, AUDIT.path)
            could_look = self.may_look
            await self._look_up(ticket)
            if could_look != self.may_look:
                await self.close(RIGHTS_CHANGED)
                return

    def _start(self, work: Any, name: str) -> None:
        self._jobs.append(asyncio.create_task(work, name=name))


async def _refusal(ticket: Secret) -> int:
    """Why a page may not have its socket now, as a close code; 0 when it may."""
    try:
        await tickets.signed_in(ticket)
    except Unauthenticated:
        return NOT_SIGNED_IN
    except QuireError:
        return TRY_AGAIN_LATER
    return 0


def _read(text: str | None) -> Said:
    """Raises ValueError for anything but what a page says."""
    if text is None or len(text) > MESSAGE_CHARS_MAX:
        raise ValueError("a page says little, and says it in text")
    said = msgspec.json.decode(text, type=Said)
    if said.seen < 0 or max(len(said.watch or ""), len(said.node or "")) > NAME_CHARS_MAX:
        raise ValueError("out of range")
    if len(said.topics or ()) > TOPICS_MAX:
        raise ValueError("too many topics")
    return said


def _cookies(headers: list[tuple[bytes, bytes]]) -> dict[str, str]:
    """As for a page: an odd cookie of somebody else's takes nothing away from ours."""
    return parse_cookie("; ".join(value.decode("latin-1") for name, value in headers if name == b"cookie"))
