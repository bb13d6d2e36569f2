"""Open consoles that wait for their API client, under a port number. Only a VNC client connects to the port itself."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import Busy, NotFound, TaskFailed
from cluster.node.tasks.task_runner import TaskRunner

PORTS = range(5900, 6000)
WAIT_S = 10.0


@dataclass(slots=True)
class Offer:
    """`subject` is a guest's ID or a node's name."""

    subject: str
    user: str
    line: Line
    text: bool
    taken: asyncio.Event = field(default_factory=asyncio.Event)


class Offers:
    def __init__(self, tasks: TaskRunner, task_type: str) -> None:
        self._tasks, self._task_type = tasks, task_type
        self._offers: dict[int, Offer] = {}
        self._port = PORTS[-1]

    def add(self, offer: Offer, bind: Callable[[int], bool] = lambda port: True) -> tuple[int, str]:
        """Returns a port that `bind` accepts, and the UPID of the task that waits for the client."""
        try:
            port = self._next_port(bind)
        except BaseException:
            offer.line.close()
            raise
        self._offers[port] = offer

        async def wait(_task: object) -> None:
            try:
                async with time_limit(WAIT_S):
                    await offer.taken.wait()
            except TimeoutError:
                raise TaskFailed(f"no client connected to the console within {WAIT_S:g} s") from None
            finally:
                self._withdraw(port, offer)

        try:
            return port, self._tasks.start(self._task_type, offer.subject, offer.user, wait)
        except BaseException:
            self._withdraw(port, offer)
            raise

    def take(self, port: int, subject: str, user: str) -> Offer:
        """An offer can be taken once."""
        offer = self._offers.get(port)
        if offer is None or (offer.subject, offer.user) != (subject, user) or offer.taken.is_set():
            raise NotFound(f"No console is waiting on port {port}. Request a new ticket.")
        offer.taken.set()
        return offer

    def _next_port(self, bind: Callable[[int], bool]) -> int:
        for _ in PORTS:
            self._port = PORTS[(self._port + 1 - PORTS.start) % len(PORTS)]
            if self._port not in self._offers and bind(self._port):
                return self._port
        raise Busy("Too many console tickets are pending. Try again in a few seconds.")

    def _withdraw(self, port: int, offer: Offer) -> None:
        if self._offers.get(port) is offer:
            del self._offers[port]
        if not offer.taken.is_set():
            offer.line.close()
