"""Edits the fence devices in `priv/fence.cfg`, and runs Debian's fence agents for them.

An agent reads its options from stdin, which keeps secrets off the command line. `off` exits with 0 once the node is
verified to be off; `status` exits with 0 for on and 2 for off.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Mapping
from functools import lru_cache

from cluster.availability.fence_options import is_secret
from cluster.errors import NotFound, TaskFailed, wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.process.pool import ProcessPool

KIND = "fence"
TIMEOUT_S, PROCESSES_MAX = 60.0, 8
_AGENT = re.compile(r"fence_[a-z0-9_]{1,40}")
_OPTION = re.compile(r"[a-z][a-z0-9_-]{0,63}")
_RESERVED = ("agent", "action", "option", "operation")


@lru_cache(maxsize=2)
def devices(data: bytes) -> dict[str, Section]:
    """The valid devices, by node."""
    found = (each for each in sections.parse(data).sections if each.kind == KIND)
    return {each.name: each for each in found if _AGENT.fullmatch(each.properties.get("agent", ""))}


def changed(data: bytes, node: str, agent: str, options: Mapping[str, str]) -> bytes:
    """Set a node's device, keeping omitted secrets. An empty `agent` deletes it. Raises InvalidInput."""
    if not agent:
        return sections.replaced(data, KIND, node, None)
    if not _AGENT.fullmatch(agent) or _program(agent) is None:
        raise wrong_field("agent", Message("No such fence agent is installed here. Debian's package is fence-agents."))
    for name, value in options.items():
        if not _OPTION.fullmatch(name) or name in _RESERVED or not value.isprintable():
            raise wrong_field(
                "options", Message("Option {name} is not allowed, or its value is not a single line.", name=name[:64])
            )
    old = devices(data).get(node)
    secrets = {name: value for name, value in old.properties.items() if is_secret(name)} if old else {}
    return sections.replaced(
        data, KIND, node, Section(KIND, node, {**secrets, **options, "agent": agent}), {KIND: ("agent",)}
    )


def _program(agent: str) -> str | None:
    return shutil.which(agent, path=f"{os.environ.get('PATH', '')}:/usr/sbin")


class FenceAgents:
    def __init__(self) -> None:
        self._processes = ProcessPool(PROCESSES_MAX)

    async def power_off(self, device: Section) -> None:
        await self._run(device, "off", 0)

    async def is_on(self, device: Section) -> bool:
        return await self._run(device, "status", 0, 2) == 0

    async def close(self) -> None:
        await self._processes.close()

    async def _run(self, device: Section, action: str, *expected: int) -> int:
        agent = device.properties["agent"]
        if (program := _program(agent)) is None:
            raise NotFound(Message("{agent} is not installed. Install the package fence-agents.", agent=agent))
        options = {name: value or "1" for name, value in device.properties.items() if name not in _RESERVED}
        stdin = "".join(f"{name}={value}\n" for name, value in {**options, "action": action}.items())
        result = await self._processes.run(program, timeout_s=TIMEOUT_S, given=stdin.encode())
        if result.status in expected:
            return result.status
        stderr = result.stderr
        for secret in (value for name, value in options.items() if is_secret(name)):
            stderr = stderr.replace(secret, "…")
        lines = [line for line in stderr.splitlines() if line.strip()]
        reason = next((line.partition("ERROR: ")[2] for line in lines if "ERROR: " in line), lines[-1] if lines else "")
        raise TaskFailed(
            Message("{agent} failed: {reason}", agent=agent, reason=reason[:200] or f"status {result.status}")
        )
