"""Start or shut down several guests of a node in one task, in startup order."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Protocol

from cluster.errors import QuireError
from cluster.formats.bounds import is_whole
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.tasks import Task, Tasks

PAUSE_S_MAX = 600


class Power(Protocol):
    async def is_up(self, guest_id: int) -> bool: ...

    async def power_on(self, task: Task, guest_id: int) -> None: ...

    async def soft_off(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None: ...


class BulkActions:
    """`may` returns whether a user may start and stop a guest. Other guests are skipped."""

    def __init__(
        self, files: GuestFiles, tasks: Tasks, power: Mapping[Kind, Power], may: Callable[[str, int], bool]
    ) -> None:
        self._files, self._tasks, self._power, self._may = files, tasks, power, may

    def start(self, wanted: Sequence[int], user: str, force: bool = False) -> str:
        """Without `force`, only guests with `onboot`."""
        chosen = [
            (guest_id, config)
            for guest_id, config in self._in_order(wanted, user)
            if (force or config.main.get("onboot") == "1") and config.main.get("template") != "1"
        ]

        async def work(task: Task) -> None:
            for number, (guest_id, config) in enumerate(chosen):
                power, name = self._power[config.kind], f"{config.kind.title} {guest_id}"
                if not await power.is_up(guest_id):
                    task.step(name, number / len(chosen))
                    if await self._tried(task, name, power.power_on(task, guest_id)):
                        await asyncio.sleep(start_delay_s(config))

        return self._tasks.start("startall", "", user, work)

    def end(self, wanted: Sequence[int], user: str, timeout_s: int, force: bool) -> str:
        chosen = self._in_order(wanted, user)[::-1]

        async def work(task: Task) -> None:
            for number, (guest_id, config) in enumerate(chosen):
                power, name = self._power[config.kind], f"{config.kind.title} {guest_id}"
                if await power.is_up(guest_id):
                    task.step(name, number / len(chosen))
                    wait_s = startup_seconds(config, "down") or timeout_s
                    await self._tried(task, name, power.soft_off(task, guest_id, wait_s, force))

        return self._tasks.start("stopall", "", user, work)

    async def _tried(self, task: Task, name: str, turn: Awaitable[None]) -> bool:
        """A failure is logged and does not stop the other guests."""
        try:
            await turn
        except QuireError as error:
            task.warn(f"{name}: {error.message}")
            return False
        task.log(f"{name}: done")
        return True

    def _in_order(self, wanted: Iterable[int], user: str) -> list[tuple[int, GuestConfig]]:
        here = self._files.own_ids()
        named = set(wanted)
        found = [(each, self._files.here(each).config) for each in here if each in named or not named]
        return sorted(
            (each for each in found if self._may(user, each[0])), key=lambda each: (start_order(each[1]), each[0])
        )


def start_order(config: GuestConfig) -> int:
    """Guests without an order come last."""
    order = parse_properties(config.main.get("startup", ""), "order").get("order", "")
    return int(order) if is_whole(order) else 1 << 31


def start_delay_s(config: GuestConfig) -> int:
    """The pause after this guest has started, before the next one starts."""
    return min(startup_seconds(config, "up"), PAUSE_S_MAX)


def startup_seconds(config: GuestConfig, name: str) -> int:
    text = parse_properties(config.main.get("startup", "")).get(name, "")
    return int(text) if is_whole(text) else 0
