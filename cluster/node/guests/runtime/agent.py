"""Guest agent queries and key presses. API clients match the error texts to decide whether to retry."""

from __future__ import annotations

import re
from typing import Any

from cluster.errors import InvalidInput, NotFound, QuireError, TaskFailed, Unavailable
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.thaw_timer import FREEZE_S, is_refusal
from cluster.node.guests.config.files import GuestFiles

# The agent's commands, without their `guest-` prefix.
READ_ONLY_COMMANDS = frozenset({
    "get-fsinfo", "get-host-name", "get-memory-block-info", "get-memory-blocks", "get-osinfo", "get-time",
    "get-timezone", "get-users", "get-vcpus", "info", "network-get-interfaces", "ping",
})  # fmt: skip
_KEY = re.compile(r"[a-z0-9_]+(-[a-z0-9_]+)*")
KEY_LENGTH_MAX = 64
QUERY_S, WORK_S, SHUTDOWN_S = 5, 25, 3


class GuestAgent:
    def __init__(self, files: GuestFiles, hypervisor: Hypervisor) -> None:
        self._files, self._hypervisor = files, hypervisor

    async def ask(self, guest_id: int, command: str) -> Any:
        if command not in READ_ONLY_COMMANDS:
            reason = f"one of {', '.join(sorted(READ_ONLY_COMMANDS))}"
            raise InvalidInput("This agent command is not supported.", fields={"command": reason})
        return await self.call(guest_id, command)

    async def call(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any:
        """Any command. The caller checks the permissions."""
        self._files.check_vm(guest_id)
        config = self._files.here(guest_id).config
        if not is_true(parse_properties(config.main.get("agent", "0"), "enabled").get("enabled")):
            raise TaskFailed("No QEMU guest agent configured")
        try:
            return await self._hypervisor.ask_agent(
                guest_id, f"guest-{command}", arguments, WORK_S if arguments else QUERY_S
            )
        except NotFound:
            raise TaskFailed(f"VM {guest_id} is not running") from None
        except Unavailable:
            raise TaskFailed("QEMU guest agent is not running") from None

    async def on_file_systems(self, guest_id: int, command: str) -> Any:
        """Freeze, thaw or trim. The ping distinguishes a missing agent from a slow command."""
        await self.call(guest_id, "ping")
        try:
            return await self._hypervisor.ask_agent(guest_id, f"guest-{command}", None, FREEZE_S)
        except Unavailable:
            raise TaskFailed(
                f"The guest agent did not finish {command} within {FREEZE_S} s. It may still be running."
            ) from None

    async def shut_down(self, guest_id: int) -> None:
        """The agent responds only on failure."""
        await self.call(guest_id, "ping")
        try:
            await self._hypervisor.ask_agent(guest_id, "guest-shutdown", None, SHUTDOWN_S)
        except (NotFound, TaskFailed, Unavailable) as error:
            if is_refusal(error):
                raise

    async def press(self, guest_id: int, key: str) -> None:
        """One key, or a combination joined by dashes."""
        if not _KEY.fullmatch(key) or len(key) > KEY_LENGTH_MAX:
            raise InvalidInput("The key name is invalid.", fields={"key": "must be like ret, or ctrl-alt-delete"})
        self._files.here(guest_id)
        try:
            output = await self._hypervisor.monitor(
                guest_id, "human-monitor-command", {"command-line": f"sendkey {key}"}
            )
        except NotFound:
            raise TaskFailed(f"VM {guest_id} is not running") from None
        except QuireError as error:
            raise TaskFailed(f"The key could not be sent: {error.message}") from None
        if output:
            raise InvalidInput("The key name is invalid.", fields={"key": str(output).strip()})
