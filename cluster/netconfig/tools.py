"""The search path, timeout and launcher of the tools that change a host's network."""

from __future__ import annotations

import contextlib
import os
import shutil
import uuid
from collections.abc import Sequence
from pathlib import Path
from subprocess import DEVNULL

from cluster.deadline import time_limit
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process import aio
from cluster.process.base import Result

TIMEOUT_S = 60.0
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}


def find(program: str) -> Path | None:
    found = shutil.which(program, path=ENVIRONMENT["PATH"])
    return Path(found) if found else None


def is_in_host_namespace() -> bool:
    """In another network namespace, the host's services and files configure somebody else's interfaces."""
    try:
        return os.path.samefile("/proc/1/ns/net", "/proc/self/ns/net")
    except OSError:
        return False


async def attempt(*command: str, given: str = "") -> Result:
    """Raises Unavailable only if the program cannot be run or does not end."""
    return await aio.run(*command, given=given.encode(), timeout_s=TIMEOUT_S, environment=ENVIRONMENT)


async def run(*command: str) -> str:
    """The output of a network manager's tool, untranslated. Raises Unavailable."""
    environment = ENVIRONMENT | {"PATH": os.environ.get("PATH", os.defpath)}
    result = await aio.run(*command, timeout_s=TIMEOUT_S, environment=environment)
    return result.check(" ".join(command)).output.decode(errors="surrogateescape")


def failed(command: str, reason: str) -> Unavailable:
    return Unavailable(Message("`{command}` failed: {reason}", command=command, reason=" ".join(reason.split())))


async def start(name: str, command: Sequence[str], properties: Sequence[str] = (), directory: Path = Path("/")) -> None:
    """Start a program that outlives this process, in a transient unit if the host has systemd."""
    launcher = ["setsid", "--fork"]
    if is_in_host_namespace() and Path("/run/systemd/system").is_dir():
        launcher = ["systemd-run", "--quiet", "--collect", "--same-dir", f"--unit={name}-{uuid.uuid4().hex[:8]}"]
        launcher += [f"--property={each}" for each in ("Type=exec", *properties)]
    with contextlib.suppress(OSError):
        async with time_limit(TIMEOUT_S):
            if not await aio.launch(*launcher, *command, env=ENVIRONMENT, cwd=directory, umask=0o022, stderr=DEVNULL):
                return
    raise Unavailable(Message("{launcher} could not start {name}. See the journal.", launcher=launcher[0], name=name))
