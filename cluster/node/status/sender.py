"""Sends this node's messages to the `status` group, in order and in as few multicasts as possible.

Messages from one iteration of the event loop are combined. So are the periodic reports of one beat (`schedule.py`),
whose measurements end milliseconds apart.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.engine.base import MESSAGE_SIZE_MAX
from cluster.errors import QuireError
from cluster.model import runs
from cluster.node.status.messages import AnyMessage, Linked, Machines, Sampled, Stored, Together, encode
from cluster.node.status.schedule import until_report_s

PARTS_BYTES_MAX = MESSAGE_SIZE_MAX // 2  # and the wrapping is far less

log = logging.getLogger(__name__)


class StatusSender:
    """`multicast` reaches the group, and raises QuireError where it does not."""

    def __init__(self, multicast: Callable[[bytes], None], now_s: Callable[[], float] = time.time) -> None:
        self._multicast, self._now_s = multicast, now_s
        self._parts: list[bytes] = []
        self._bytes = 0
        self._states: dict[type, object] = {}

    def send(self, message: AnyMessage) -> None:
        """A report in which only figures have changed waits for the other reports of its beat."""
        state = _state_in(message)
        is_routine = state is not None and state == self._states.get(type(message))
        self._states[type(message)] = state
        if is_routine and (wait_s := until_report_s(self._now_s())):
            self._queue(encode(message))
            asyncio.get_running_loop().call_later(wait_s, self._flush)
        else:
            self.say(encode(message))

    def say(self, payload: bytes) -> None:
        """Sends it, and any waiting reports, in the next iteration of the event loop."""
        self._queue(payload)
        asyncio.get_running_loop().call_soon(self._flush)

    def _queue(self, payload: bytes) -> None:
        if self._bytes + len(payload) > PARTS_BYTES_MAX:
            self._flush()
        self._parts.append(payload)
        self._bytes += len(payload)

    def _flush(self) -> None:
        parts, self._parts, self._bytes = self._parts, [], 0
        if not parts:
            return
        try:
            self._multicast(parts[0] if len(parts) == 1 else encode(Together(tuple(parts))))
        except QuireError as error:
            log.debug("Cannot send to the status group: %s", error.message)


def _state_in(message: AnyMessage) -> object:
    """A periodic report without its figures. None for any other message."""
    match message:
        case Sampled():
            return ()
        case Linked():
            return [each.standing for each in message.links]
        case Stored():
            return [(each.name, each.active) for each in message.storages]
        case Machines():
            return runs(message.machines), message.problem, message.waiting, message.unmet
    return None
