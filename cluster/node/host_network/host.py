"""The interface through which the daemon reads and changes a host's network."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from cluster.network.host.model import Change, Interface
from cluster.node.tasks.task_runner import TaskContext


class Host(Protocol):
    """Methods raise a QuireError. The caller runs one `apply` at a time."""

    async def manager(self) -> str:
        """The name of the program that configures the host's NICs."""

    async def layout(self) -> dict[str, Interface]:
        """The configured interfaces, without `lo`, guests' ports and the interfaces of virtual networks.

        While a change waits for its confirmation, this is `change.after`.
        """

    def created(self) -> frozenset[str]:
        """The interfaces that Quire has created and persisted, including the bridges of release 0.2.0."""

    async def check(self, change: Change) -> None:
        """Raise InvalidInput if this host or its network manager cannot apply the change. Changes nothing."""

    async def apply(self, change: Change, task: TaskContext, confirm_s: int, on_waiting: Callable[[], None]) -> None:
        """Activate the change, test it and persist it. If this raises or is cancelled, the change is rolled back.

        With `confirm_s`, it calls `on_waiting` after the test, and persists only if `confirm` is called in time.
        """

    def confirm(self) -> None:
        """End the wait of `apply`, which then persists the change. Only called after `on_waiting`."""
