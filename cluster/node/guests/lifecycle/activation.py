"""Puts a new guest into service: starts it and enables HA."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from cluster.errors import QuireError, TaskFailed
from cluster.message import Message
from cluster.node.guests.tasks import Task

AddHaResource = Callable[[str, Mapping[str, str], str], Awaitable[None]]


async def activate(
    task: Task, sid: str, start: Callable[[], Awaitable[object]] | None, add_ha_resource: AddHaResource | None
) -> None:
    """None skips a step. HA comes last, so that this task reports why a start failed."""
    try:
        if start:
            await start()
    except QuireError as error:
        reason = error.message
        if add_ha_resource:
            raise TaskFailed(
                Message("The guest was created, but did not start, so HA is not enabled. {reason}", reason=reason)
            ) from None
        raise TaskFailed(Message("The guest was created, but did not start. {reason}", reason=reason)) from None
    if add_ha_resource:
        await enable(task, sid, add_ha_resource, is_started=start is not None)


async def enable(task: Task, sid: str, add_ha_resource: AddHaResource, *, is_started: bool) -> None:
    try:
        await add_ha_resource(sid, {"state": "started" if is_started else "stopped"}, task.user)
    except QuireError as error:
        reason = error.message
        raise TaskFailed(Message("The guest was created, but HA is not enabled. {reason}", reason=reason)) from None
    task.log("HA is enabled.")
