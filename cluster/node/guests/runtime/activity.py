"""Tracks the power actions that are under way on this node's VMs, and runs them in the order of their requests."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass

from cluster.errors import TaskFailed
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.guests.operations import Operations, wait_briefly


@dataclass(eq=False, slots=True)
class Action:
    """A task of this `type`, or a start within any task. A start `is_launching` until its `post-start` hook."""

    guest_id: int
    type: str
    is_launching: bool = False


_START = "start"


class PowerActivity:
    def __init__(self, operations: Operations, hypervisor: Hypervisor) -> None:
        self._operations, self._hypervisor = operations, hypervisor
        self._actions: list[Action] = []

    def is_starting(self, guest_id: int) -> bool:
        return any(each.type == _START for each in self._of(guest_id))

    def is_launching(self, guest_id: int) -> bool:
        return any(each.is_launching for each in self._of(guest_id))

    async def is_up(self, guest_id: int) -> bool:
        """Whether the VM is running or being started."""
        return self.is_starting(guest_id) or guest_id in await self._hypervisor.running()

    def starting(self, guest_id: int) -> contextlib.AbstractContextManager[Action]:
        if self.is_starting(guest_id):
            raise TaskFailed(Message("VM {guest_id} already running", guest_id=guest_id))
        return self._tracked(Action(guest_id, _START, is_launching=True))

    @contextlib.asynccontextmanager
    async def turn(self, type_: str, guest_id: int) -> AsyncIterator[None]:
        """A start waits for a stop, and any other action for a start. A stop never waits for a shutdown."""
        earlier = self._of(guest_id)
        awaited = {"qmstop"} if type_ == "qmstart" else {"qmstart"}

        def is_held() -> bool:
            if any(each.type in awaited and each in self._actions for each in earlier):
                return True
            lock = self._operations.brief_lock(guest_id)
            is_starting = type_ != "qmstart" and self.is_starting(guest_id)
            return is_starting or (bool(lock) if type_ in ("qmstart", "qmreboot") else lock == "create")

        with self._tracked(Action(guest_id, type_)):
            follows_shutdown = type_ == "qmstart" and any(each.type == "qmshutdown" for each in earlier)
            if follows_shutdown and guest_id in await self._hypervisor.running():
                awaited.add("qmshutdown")
            await wait_briefly(is_held)
            yield

    def _of(self, guest_id: int) -> list[Action]:
        return [each for each in self._actions if each.guest_id == guest_id]

    @contextlib.contextmanager
    def _tracked(self, action: Action) -> Iterator[Action]:
        self._actions.append(action)
        try:
            yield action
        finally:
            self._actions.remove(action)
