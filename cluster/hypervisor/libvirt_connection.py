"""The connection to libvirt: its calls, which block, on threads and with a bound; its events on the caller's loop.

A lost connection is opened anew at the next call.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar
from xml.etree import ElementTree as ET

from cluster.deadline import within
from cluster.errors import Busy, NotFound, QuireError, TaskFailed, Unavailable
from cluster.hypervisor import library as c
from cluster.hypervisor.base import Adopted
from cluster.message import Message

T = TypeVar("T")
CALLS_MAX, WAITING_MAX = 32, 128  # a migration has a thread for as long as it lasts
CALL_TIMEOUT_S = 30.0
KEEPALIVE_S, KEEPALIVES = 5, 3
NAME = re.compile(r"quire-([1-9][0-9]*)")


class Connection:
    """`tell` gets a guest's id, libvirt's event and its detail; `lost` is called before a new connection is opened."""

    def __init__(self, uri: str, tell: Callable[[int, int, int, str], None], lost: Callable[[], None]) -> None:
        self._uri, self._tell, self._lost = uri, tell, lost
        self._connection: Any = None
        self._lock = threading.Lock()
        self._calls = ThreadPoolExecutor(CALLS_MAX, "libvirt")
        self._waiting = 0
        self.adopted: Adopted = dict  # asked on the loop alone
        self._by_uuid: dict[str, int] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._heard: Any = None  # the C callback
        self._subscription = -1

    async def close(self) -> None:
        await asyncio.get_running_loop().run_in_executor(None, self._disconnect)
        self._calls.shutdown(wait=False, cancel_futures=True)

    async def on(self, guest_id: int, act: Callable[[c.Libvirt, Any], Any], timeout_s: float = CALL_TIMEOUT_S) -> Any:
        """`act` on the guest's domain; what it returns, checked when it is one of libvirt's numbers."""
        return await self.call(self._on_domain(guest_id, act), timeout_s)

    async def on_separately(self, guest_id: int, act: Callable[[c.Libvirt, Any], Any], timeout_s: float) -> Any:
        """As `on`, with a connection of its own. In libvirt 9.0, a long call delays others on the same connection."""
        on_domain = self._on_domain(guest_id, act)

        def run(lib: c.Libvirt, _shared: Any) -> Any:
            connection = checked(lib, lib.main.virConnectOpen(self._uri.encode()))
            lib.main.virConnectSetKeepAlive(connection, KEEPALIVE_S, KEEPALIVES)
            return _run_and_close(on_domain, lib, connection)

        return await self.call(run, timeout_s)

    def _on_domain(self, guest_id: int, act: Callable[[c.Libvirt, Any], Any]) -> Callable[[c.Libvirt, Any], Any]:
        uuid = self.adopted().get(guest_id)

        def run(lib: c.Libvirt, connection: Any) -> Any:
            find = lib.main.virDomainLookupByUUIDString if uuid else lib.main.virDomainLookupByName
            domain = find(connection, (uuid or f"quire-{guest_id}").encode())
            if domain == lib.ffi.NULL:
                raise _error(lib)
            try:
                found = act(lib, domain)
                return checked(lib, found) if isinstance(found, int) else found
            finally:
                lib.main.virDomainFree(domain)

        return run

    async def call(self, act: Callable[[c.Libvirt, Any], T], timeout_s: float = CALL_TIMEOUT_S) -> T:
        if self._waiting >= WAITING_MAX:
            raise Unavailable("libvirt has too many calls in progress. Try again.")
        self._loop = asyncio.get_running_loop()
        self._by_uuid = {uuid: guest_id for guest_id, uuid in self.adopted().items()}
        self._waiting += 1
        future = self._loop.run_in_executor(self._calls, self._run, act)
        future.add_done_callback(self._one_less)
        try:
            return await within(asyncio.shield(future), timeout_s)
        except TimeoutError:
            raise Unavailable(
                Message("libvirt did not answer within {timeout_s} s.", timeout_s=f"{timeout_s:g}")
            ) from None

    def _one_less(self, future: asyncio.Future[Any]) -> None:
        self._waiting -= 1
        if not future.cancelled():
            future.exception()  # the caller may have gone

    def _run(self, act: Callable[[c.Libvirt, Any], T]) -> T:
        with self._lock:
            lib = c.load()  # two threads that load it at once would get types that do not mix
            connection = self._connected(lib)
            lib.main.virConnectRef(connection)  # another thread may find it lost, and close it
        return _run_and_close(act, lib, connection)

    # --- the connection ---------------------------------------------------------------------------------------------

    def _connected(self, lib: c.Libvirt) -> Any:
        """Under the lock."""
        if self._connection is not None and lib.main.virConnectIsAlive(self._connection) == 1:
            return self._connection
        if self._connection is not None:
            lib.main.virConnectClose(self._connection)
            self._connection = None
            self._lost()
        _run_events(lib)
        connection = lib.main.virConnectOpen(self._uri.encode())
        if connection == lib.ffi.NULL:
            raise Unavailable(Message("libvirt is not responding on this node: {lib}", lib=_reason(lib)))
        lib.main.virConnectSetKeepAlive(connection, KEEPALIVE_S, KEEPALIVES)
        self._heard = self._heard or lib.ffi.callback("virConnectDomainEventCallback", self._hear, error=0)
        _callbacks.add(self._heard)
        null, callback = lib.ffi.NULL, lib.ffi.cast("void *", self._heard)
        self._subscription = lib.main.virConnectDomainEventRegisterAny(
            connection, null, c.EVENT_LIFECYCLE, callback, null, null
        )
        self._connection = connection
        return connection

    def _disconnect(self) -> None:
        with self._lock:
            if self._connection is not None:
                c.load().main.virConnectDomainEventDeregisterAny(self._connection, self._subscription)
                c.load().main.virConnectClose(self._connection)
                self._connection = None

    def _hear(self, _connection: Any, domain: Any, event: int, detail: int, _opaque: Any) -> int:
        """On the thread of events."""
        guest_id = self.guest_of(c.load(), domain)
        if guest_id is not None and self._loop is not None and not self._loop.is_closed():
            lib = c.load()
            name = lib.ffi.string(lib.main.virDomainGetName(domain)).decode(errors="replace")
            self._loop.call_soon_threadsafe(self._tell, guest_id, event, detail, name)
        return 0

    def guest_of(self, lib: c.Libvirt, domain: Any) -> int | None:
        """None for a machine that is not ours."""
        match = NAME.fullmatch(lib.ffi.string(lib.main.virDomainGetName(domain)).decode())
        if match:
            return int(match[1])
        uuid = lib.ffi.new("char[]", c.UUID_CHARS)
        lib.main.virDomainGetUUIDString(domain, uuid)
        return self._by_uuid.get(lib.ffi.string(uuid).decode())


def _run_and_close(act: Callable[[c.Libvirt, Any], T], lib: c.Libvirt, connection: Any) -> T:
    try:
        return act(lib, connection)
    except TaskFailed:
        if lib.main.virConnectIsAlive(connection) != 1:
            raise Unavailable("libvirt exited before it responded.") from None
        raise
    finally:
        lib.main.virConnectClose(connection)


def description(lib: c.Libvirt, domain: Any, flags: int = 0) -> ET.Element:
    return ET.fromstring(taken(lib, checked(lib, lib.main.virDomainGetXMLDesc(domain, flags))))


def typed_values(lib: c.Libvirt, parameters: Any, count: int) -> dict[str, Any]:
    values = {}
    for parameter in (parameters[index] for index in range(count)):
        value = getattr(parameter.value, c.MEMBERS[parameter.type])
        name = lib.ffi.string(parameter.field).decode()
        values[name] = lib.ffi.string(value).decode() if parameter.type == c.STRING else value
    return values


# --- errors and texts -------------------------------------------------------------------------------------------------


def checked(lib: c.Libvirt, found: Any) -> Any:
    """A number that is not negative, a pointer that leads somewhere. Raises the error that libvirt tells otherwise."""
    failed = found < 0 if isinstance(found, int) else found == lib.ffi.NULL
    if failed:
        raise _error(lib)
    return found


def _error(lib: c.Libvirt) -> QuireError:
    code, reason = lib.main.virGetLastErrorCode(), _reason(lib)
    if code == c.NO_DOMAIN:
        return NotFound("The VM is not running.")
    if code == c.OPERATION_TIMEOUT:
        return Busy(f"The VM is busy with another operation: {reason}" if "state change lock" in reason else reason)
    if code == c.AGENT_UNRESPONSIVE:
        return Unavailable("QEMU guest agent is not running")
    return TaskFailed(reason)


def _reason(lib: c.Libvirt) -> str:
    message = lib.ffi.string(lib.main.virGetLastErrorMessage()).decode(errors="replace")
    lib.main.virResetLastError()
    return str(message)


def taken(lib: c.Libvirt, text: Any) -> str:
    """A text that libvirt made and we have to free."""
    found = lib.ffi.string(text).decode(errors="replace")
    lib.main.free(text)
    return str(found)


_events: threading.Thread | None = None
_silent: Any = None
_callbacks: set[Any] = set()  # never freed: the event thread may still call one after its connection is closed


def _run_events(lib: c.Libvirt) -> None:
    """libvirt tells of events, and keeps connections alive, only while somebody runs its loop: once in a process."""
    global _events, _silent
    if _events is not None:
        return
    _silent = lib.ffi.callback("virErrorFunc", lambda _data, _error: None)
    lib.main.virSetErrorFunc(lib.ffi.NULL, _silent)  # errors are told to who asked, and not to standard error as well
    lib.main.virEventRegisterDefaultImpl()

    def run() -> None:
        while lib.main.virEventRunDefaultImpl() == 0:
            pass

    _events = threading.Thread(target=run, name="libvirt events", daemon=True)
    _events.start()


@contextlib.contextmanager
def listed_domains(lib: c.Libvirt, connection: Any, flags: int) -> Iterator[list[Any]]:
    listed = lib.ffi.new("virDomainPtr **")
    count = checked(lib, lib.main.virConnectListAllDomains(connection, listed, flags))
    domains = [listed[0][index] for index in range(count)]
    try:
        yield domains
    finally:
        for domain in domains:
            lib.main.virDomainFree(domain)
        lib.main.free(listed[0])
