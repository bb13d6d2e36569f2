"""Start or shut down several guests of a node in one task, in startup order."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Protocol

from cluster.errors import QuireError
from cluster.formats.bounds import is_whole
from cluster.formats.key_values import before_comment, read_key_values
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.node.guests.config.files import OPTIONS, GuestFiles
from cluster.node.guests.tasks import Task, Tasks

PAUSE_S_MAX = 600

Action = Callable[[Task, int, GuestConfig, float], Awaitable[None]]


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

    def start(self, wanted: Sequence[int], user: str, force: bool = False, workers: int = 1) -> str:
        """Without `force`, only guests with `onboot`."""
        chosen = [
            (guest_id, config)
            for guest_id, config in self._in_order(wanted, user)
            if (force or config.main.get("onboot") == "1") and config.main.get("template") != "1"
        ]

        async def start(task: Task, guest_id: int, config: GuestConfig, fraction: float) -> None:
            power, name = self._power[config.kind], f"{config.kind.title} {guest_id}"
            if not await power.is_up(guest_id):
                task.step(name, fraction)
                if await self._tried(task, name, power.power_on(task, guest_id)):
                    await asyncio.sleep(start_delay_s(config))

        return self._tasks.start("startall", "", user, partial(_run, chosen, start, workers, with_delays=True))

    def end(self, wanted: Sequence[int], user: str, timeout_s: int, force: bool, workers: int = 1) -> str:
        chosen = self._in_order(wanted, user)[::-1]

        async def end(task: Task, guest_id: int, config: GuestConfig, fraction: float) -> None:
            power, name = self._power[config.kind], f"{config.kind.title} {guest_id}"
            if await power.is_up(guest_id):
                task.step(name, fraction)
                wait_s = startup_seconds(config, "down") or timeout_s
                await self._tried(task, name, power.soft_off(task, guest_id, wait_s, force))

        return self._tasks.start("stopall", "", user, partial(_run, chosen, end, workers, with_delays=False))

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


async def _run(
    guests: Sequence[tuple[int, GuestConfig]], action: Action, workers: int, task: Task, *, with_delays: bool
) -> None:
    """Guests of the same order form a group. A start delay ends the group, so that it holds back every later guest."""
    groups: list[list[int]] = []
    order: int | None = None
    for index, (_, config) in enumerate(guests):
        if start_order(config) != order:
            groups.append([])
        groups[-1].append(index)
        order = None if with_delays and start_delay_s(config) else start_order(config)
    await run_groups(groups, lambda index: action(task, *guests[index], index / len(guests)), workers)


async def run_groups(groups: Iterable[Iterable[int]], work: Callable[[int], Awaitable[None]], workers: int) -> None:
    """One group after the other, and at most `workers` of its members at once. An error cancels the rest."""

    async def drain(queue: Iterator[int]) -> None:
        for each in queue:
            await work(each)

    for group in groups:
        queue = iter(members := list(group))
        try:
            async with asyncio.TaskGroup() as running:
                for _ in members[:workers]:
                    running.create_task(drain(queue))
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None


def configured_workers(files: GuestFiles) -> int:
    """The datacenter's `max_workers`; 0 if it is not set."""
    text = before_comment(read_key_values(files.read(OPTIONS) or b"").values.get("max_workers", ""))
    return int(text) if is_whole(text) else 0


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
