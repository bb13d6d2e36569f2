"""Runs the programs that set up Ceph on a host, and keeps keys out of their error messages."""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.errors import TaskFailed
from cluster.message import Message, clipped
from cluster.node.ceph.host.interface import Log
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT

COMMAND_S, LINES_LOGGED = 180.0, 200
_KEY = re.compile(r"\bA[Qg][A-Za-z0-9+/]{36,}={0,2}")


async def run(
    *command: str, log: Log | None = None, timeout_s: float = COMMAND_S, more: Mapping[str, str] | None = None
) -> str:
    """Returns the output. `more` adds to the environment. Raises TaskFailed, Unavailable."""
    if log:
        log(f"# {' '.join(command)}")
    ran = await aio.run(*command, timeout_s=timeout_s, environment={**SYSTEM_ENVIRONMENT, **(more or {})})
    if not ran.status:
        return ran.text
    lines = [each.strip() for each in _KEY.sub("(key)", ran.stderr or ran.text).splitlines() if each.strip()]
    if log:
        for line in lines[-LINES_LOGGED:]:
            log(line)
    # After a Python traceback, later errors are those of the rollback.
    reason = next((each for each in lines if re.match(r"(--> +)?\w+Error: ", each)), " ".join(lines[-2:]))
    raise TaskFailed(Message("{command} failed: {reason}", command=command[0], reason=clipped(reason, 500)))
