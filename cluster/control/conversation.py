"""One connection to the control socket. Its requests and streams run concurrently.

The number of requests, their duration and the queues are bounded. An unexpected exception is logged with its traceback;
the client gets only a reference number.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

import msgspec

from cluster.control import protocol
from cluster.control.framing import Deframer
from cluster.control.line import Line
from cluster.control.request import Request
from cluster.control.responses import Stamp
from cluster.deadline import time_limit, time_limit_at
from cluster.disk_space import disk_fault
from cluster.errors import Busy, InvalidInput, OutcomeUnknown, QuireError, Unavailable
from cluster.message import Message
from cluster.secret import Secret

log = logging.getLogger(__name__)

Handler = Callable[[Any], Awaitable[Any]]
StreamHandler = Callable[[Any], AsyncIterator[Any]]
LineHandler = Callable[[Any], Awaitable[Line]]
# Verifies the user that a request names: (request, ticket or token, whether the client is trusted without one)
Admission = Callable[[Request, Secret, bool], None]

# The ticket or API token of the current request, for a handler that rechecks it later. Root's own programs send none.
credential: ContextVar[Secret | None] = ContextVar("credential", default=None)

UNDER_WAY_MAX = 64
FRAME_TIMEOUT_S = 30.0  # for the rest of a frame that has begun, and for a client to read what it is sent
STOP_S = 5.0  # for answers under way when the daemon stops
STREAM_ITEMS_MAX = 1024
STREAM_BYTES_MAX = 8 << 20
STREAM_STALL_S = 1.0  # how long a full queue may stay full before its subscriber is dropped


@dataclass(frozen=True)
class Handlers:
    """The handlers by request type, and their time limit."""

    answers: Mapping[type[Request], Handler]
    streams: Mapping[type[Request], StreamHandler]
    timeout_s: float
    admit: Admission
    lines: Mapping[type[Request], LineHandler] = field(default_factory=dict)
    stamp: Callable[[], Stamp] | None = None


class Conversation:
    """Reads frames until the client leaves; each request is a task of its own."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, handlers: Handlers, trusted: bool = True
    ) -> None:
        self._trusted = trusted
        self._reader = reader
        self._writer = writer
        self._handlers = handlers
        self._sending = asyncio.Lock()
        self._running: dict[int, asyncio.Task[None]] = {}
        self._streaming: set[int] = set()
        self._winding_up = False
        self._line: Line | None = None  # once set, the connection carries raw bytes instead of frames

    async def run(self) -> None:
        """Runs until the client disconnects or the caller cancels, then cancels the client's requests."""
        try:
            await self._listen()
        except InvalidInput as error:
            await self._send(protocol.error_frame(protocol.CONNECTION, error))
        except (OSError, TimeoutError):
            pass  # the client is gone, or stopped in the middle of a frame
        finally:
            await self._end_all()

    async def wind_up(self) -> None:
        """For shutdown: refuses new requests, ends the streams, and waits briefly for running requests."""
        self._winding_up = True
        for number in self._streaming:
            self._running[number].cancel()
        answers = [task for number, task in self._running.items() if number not in self._streaming]
        if answers:
            await asyncio.wait(answers, timeout=STOP_S)

    async def _listen(self) -> None:
        deframer = Deframer()
        due_s: float | None = None
        while True:
            received = await self._receive(due_s)
            if not received:
                return
            if self._line is not None:
                await self._line.write(received)
                continue
            payloads = deframer.feed(received)
            for payload in payloads:
                await self._received_frame(protocol.read_envelope(payload))
            if not deframer.midway:
                due_s = None
            elif payloads or due_s is None:
                due_s = asyncio.get_running_loop().time() + FRAME_TIMEOUT_S

    async def _receive(self, due_s: float | None) -> bytes:
        if due_s is None:
            return await self._reader.read(1 << 16)
        async with time_limit_at(due_s):
            return await self._reader.read(1 << 16)

    async def _received_frame(self, envelope: protocol.Envelope) -> None:
        if envelope.cancel:
            if task := self._running.get(envelope.id):
                task.cancel()
        elif envelope.id in self._running:
            raise InvalidInput(f"The id {envelope.id} is in use by a request that is still under way.")
        elif self._winding_up:
            await self._send(
                protocol.error_frame(envelope.id, Unavailable(Message("The daemon of this node is stopping.")))
            )
        elif len(self._running) >= UNDER_WAY_MAX:
            busy = Busy(f"This connection has {UNDER_WAY_MAX} requests under way already. Wait for one of them.")
            await self._send(protocol.error_frame(envelope.id, busy))
        else:
            self._begin(envelope)

    def _begin(self, envelope: protocol.Envelope) -> None:
        number = envelope.id
        task = asyncio.create_task(self._serve(number, envelope.request, envelope.by))
        self._running[number] = task
        task.add_done_callback(lambda _task: self._ended(number))

    def _ended(self, number: int) -> None:
        self._running.pop(number, None)
        self._streaming.discard(number)

    async def _end_all(self) -> None:
        tasks = list(self._running.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    # --- serving one request -----------------------------------------------------------------------------------------

    async def _serve(self, number: int, raw: msgspec.Raw, by: Secret) -> None:
        method = "a request"
        try:
            request = protocol.read_request(raw)
            method = str(request.__struct_config__.tag)
            self._handlers.admit(request, by, self._trusted)
            credential.set(by)
            if stream := self._handlers.streams.get(type(request)):
                await self._stream(number, stream(request))
                return
            if type(request) in self._handlers.lines:
                await self._open_line(number, request, method)
                return
            result, stamp = await self._answer(request, method), self._handlers.stamp
            frame = protocol.result_frame(number, result, stamp() if stamp else None)
        except QuireError as error:
            frame = protocol.error_frame(number, error)
        except Exception as error:
            frame = protocol.error_frame(number, _fault(method, error))
        await self._send(frame)

    async def _open_line(self, number: int, request: Request, method: str) -> None:
        """After the response, the connection carries only the raw bytes of the line."""
        if len(self._running) > 1 or self._line is not None:
            raise InvalidInput(f"{method} needs a connection of its own.")
        self._streaming.add(number)
        line = self._line = await self._answer(request, method)
        try:
            await self._send(protocol.result_frame(number, None))
            while data := await line.read():
                await self._send(data)
            self._writer.close()
        finally:
            line.close()

    async def _answer(self, request: Request, method: str) -> Any:
        handler = self._handlers.answers.get(type(request)) or self._handlers.lines.get(type(request))
        if handler is None:
            raise InvalidInput(f"This daemon does not answer {method}.", fields={"method": "Not served here."})
        try:
            async with time_limit(self._handlers.timeout_s) as limit:
                return await handler(request)
        except TimeoutError:
            if not limit.expired():
                raise
            sentence = f"The daemon did not finish {method} within {self._handlers.timeout_s:g} s."
            request_id = getattr(request, "request_id", None)
            raise OutcomeUnknown(sentence, request_id) if request_id else Unavailable(sentence) from None

    async def _send(self, frame: bytes) -> None:
        """Frames leave in order, so that no stamp follows a newer one. Disconnects a client that stops reading."""
        self._writer.write(frame)
        if not self._writer.transport.get_write_buffer_size():
            return  # the kernel took it all, as it nearly always does
        try:
            async with time_limit(FRAME_TIMEOUT_S), self._sending:
                await self._writer.drain()
        except (OSError, TimeoutError):
            self._writer.transport.abort()

    # --- streams --------------------------------------------------------------------------------------------------

    async def _stream(self, number: int, items: AsyncIterator[Any]) -> None:
        self._streaming.add(number)
        outbox = Outbox()
        sending = asyncio.create_task(self._send_all(outbox))
        try:
            await outbox.finish(await self._fill(outbox, number, items))
            await sending
        finally:
            sending.cancel()

    async def _fill(self, outbox: Outbox, number: int, items: AsyncIterator[Any]) -> bytes:
        """Queues every item, and returns the final frame."""
        try:
            async for item in items:
                await outbox.put(protocol.item_frame(number, item))
            return protocol.end_frame(number)
        except QuireError as error:
            return protocol.error_frame(number, error)
        except Exception as error:
            return protocol.error_frame(number, _fault("a stream", error))
        finally:
            if isinstance(items, AsyncGenerator):
                await items.aclose()

    async def _send_all(self, outbox: Outbox) -> None:
        while frame := await outbox.take():
            await self._send(frame)


class Outbox:
    """The frames queued for one subscriber, bounded in number and size."""

    def __init__(self) -> None:
        self._frames: deque[bytes] = deque()
        self._bytes = 0
        self._changed = asyncio.Condition()
        self._finished = False

    async def put(self, frame: bytes) -> None:
        """Drops the queue and raises `Busy` if the subscriber does not read in time."""
        async with self._changed:
            try:
                async with time_limit(STREAM_STALL_S):
                    await self._changed.wait_for(lambda: self._has_room(len(frame)))
            except TimeoutError:
                self._frames.clear()
                self._bytes = 0
                raise Busy("The subscriber reads too slowly; it was dropped. Subscribe again.") from None
            self._frames.append(frame)
            self._bytes += len(frame)
            self._changed.notify_all()

    async def take(self) -> bytes:
        """The next frame; empty at the end."""
        async with self._changed:
            await self._changed.wait_for(lambda: self._frames or self._finished)
            if not self._frames:
                return b""
            frame = self._frames.popleft()
            self._bytes -= len(frame)
            self._changed.notify_all()
            return frame

    async def finish(self, last: bytes) -> None:
        async with self._changed:
            self._frames.append(last)
            self._finished = True
            self._changed.notify_all()

    def _has_room(self, size: int) -> bool:
        few = len(self._frames) < STREAM_ITEMS_MAX
        return few and (not self._frames or self._bytes + size <= STREAM_BYTES_MAX)


def _fault(method: str, error: Exception) -> QuireError:
    """Logs the current exception under a reference number, and returns the error for the client."""
    number = secrets.token_hex(4)
    log.exception("%s failed with a fault of the daemon's own, number %s", method, number)
    return QuireError(
        disk_fault(error) or f"The daemon failed at {method}. Its log tells more under the number {number}."
    )
