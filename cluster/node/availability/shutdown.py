"""HA's part in a host shutdown: applies `shutdown_policy`, and releases the lease once the guests are down."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cluster.availability.agent import ShutdownMode, shutdown_mode
from cluster.availability.files import Files
from cluster.availability.status import MOVING, Service
from cluster.node.availability.driver import Driver
from cluster.node.guests.tasks import Task

POLL_S = 0.25
PLACEMENT_S = 30.0  # for the master to begin a migration; it may have to be elected first
TRANSIENT = ("request_start", "freeze", "fence")  # states that the master leaves once it sees this node's agent


class ShutdownPolicy:
    def __init__(self, node: str, files: Files, driver: Driver, online: Callable[[], frozenset[str]]) -> None:
        self._node, self._files, self._driver, self._online = node, files, driver, online

    @property
    def is_in_use(self) -> bool:
        return not self._driver.is_idle

    def begin_migration(self, action: str) -> bool:
        """Ask the master to move this node's HA guests away. False if the policy or the cluster rules that out."""
        if not self.is_in_use or self._files.settings.shutdown_policy != "migrate":
            return False
        if self._files.status.disarm or not self._online() - {self._node}:
            return False
        self._set_mode(shutdown_mode("migrate", action))
        return True

    async def wait_for_migration(self, task: Task, within_s: float) -> None:
        """Wait until the guests have left, or none has been migrating for `PLACEMENT_S`."""
        agent, began_s, targets = self._driver.manager.agent, time.monotonic(), dict[str, str]()
        active_s, before = began_s, self._remaining()
        while before or agent.in_progress:
            await asyncio.sleep(POLL_S)
            remaining, now_s = self._remaining(), time.monotonic()
            for sid in sorted(before.keys() - remaining.keys()):
                task.log(f"{sid}: now on {self._files.owner(sid)}")
            for sid, service in remaining.items():
                if service.state in MOVING and targets.get(sid) != service.uid:
                    task.log(f"{sid}: migrating to {service.target}")
                    targets[sid] = service.uid
            before = remaining
            if agent.in_progress:
                active_s = now_s
            if now_s > min(began_s + within_s, active_s + PLACEMENT_S):
                break
        for sid in before:
            reason = self._driver.last_errors.get(sid) if sid in targets else "No other node can take it."
            task.warn(f"{sid} was not migrated and is shut down instead. {reason or 'The migration took too long.'}")

    def begin_stopping(self, action: str) -> None:
        """From now on, the agent only stops guests, and of those only the ones that no task holds."""
        if not self.is_in_use:
            return
        mode = shutdown_mode(self._files.settings.shutdown_policy, action)
        if not mode.stops_guests and (self._remaining() or self._files.status.disarm):
            mode = shutdown_mode("failover", action)
        self._set_mode(mode)

    def _remaining(self) -> dict[str, Service]:
        return {
            sid: service
            for sid, service in self._files.status.service_status.items()
            if self._files.owner(sid) == self._node and self._should_run(sid, service)
        }

    def _should_run(self, sid: str, service: Service) -> bool:
        if service.state in TRANSIENT:
            resource = self._files.resources.get(sid)
            return resource is not None and resource.state == "started"
        return service.state in ("started", *MOVING)

    def _set_mode(self, mode: ShutdownMode) -> None:
        self._driver.manager.agent.shutdown = mode
        self._driver.wake()
