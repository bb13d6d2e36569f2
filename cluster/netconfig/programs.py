"""Runs the programs that change a host's network."""

from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
import uuid
from collections.abc import Sequence
from pathlib import Path

from cluster.deadline import time_limit
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.storage.subprocesses import SILENT, Ran, Subprocesses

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


async def attempt(*command: str, given: str = "") -> Ran:
    """Raises Unavailable only if the program cannot be run or does not end."""
    try:
        return await Subprocesses().run(*command, given=given.encode(), timeout_s=TIMEOUT_S, environment=ENVIRONMENT)
    except Unavailable as error:
        if error.message is not SILENT:
            raise
        raise Unavailable(Message("{program} did not finish in time.", program=command[0])) from None


async def run(*command: str) -> None:
    ran = await attempt(*command)
    if ran.status:
        raise failed(" ".join(command), ran.trouble)


def failed(command: str, reason: str) -> Unavailable:
    return Unavailable(Message("`{command}` failed: {reason}", command=command, reason=" ".join(reason.split())))


async def start(name: str, command: Sequence[str], properties: Sequence[str] = (), directory: Path = Path("/")) -> None:
    """Start a program that outlives this process, in a transient unit if the host has systemd."""
    launcher = ["setsid", "--fork"]
    if is_in_host_namespace() and Path("/run/systemd/system").is_dir():
        launcher = ["systemd-run", "--quiet", "--collect", "--same-dir", f"--unit={name}-{uuid.uuid4().hex[:8]}"]
        launcher += [f"--property={each}" for each in ("Type=exec", *properties)]
    quiet = subprocess.DEVNULL  # a pipe would stay open in the program
    try:
        async with time_limit(TIMEOUT_S):
            process = await asyncio.create_subprocess_exec(
                *launcher,
                *command,
                env=ENVIRONMENT,
                cwd=directory,
                umask=0o022,
                stdin=quiet,
                stdout=quiet,
                stderr=quiet,
            )
            if await process.wait() == 0:
                return
    except OSError:
        pass
    raise Unavailable(Message("{launcher} could not start {name}. See the journal.", launcher=launcher[0], name=name))
