"""Runs apt without prompts, outside the daemon's service: upgrading Quire restarts the daemon, and dpkg must go on.

A job's files are its `log`, which is locked while the job runs, its `owner`, and at the end its exit `status`.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import re
import shlex
import struct
import time
from collections import deque
from collections.abc import Callable, Iterable
from pathlib import Path

from cluster.errors import Busy, TaskFailed
from cluster.message import Message
from cluster.node.host.files import text_of
from cluster.process import aio

LOCKS = (Path("/var/lib/dpkg/lock-frontend"), Path("/var/lib/apt/lists/lock"))
POLL_S, JOB_S = 0.2, 4 * 3600.0
READ_BYTES, ERRORS_KEPT = 1 << 16, 20
ENVIRONMENT = {
    "LC_ALL": "C.UTF-8",
    "DEBIAN_FRONTEND": "noninteractive",
    "APT_LISTCHANGES_FRONTEND": "none",
    "APT_LISTBUGS_FRONTEND": "none",
    "NEEDRESTART_MODE": "l",
    "UCF_FORCE_CONFFOLD": "1",
}
REFRESH = 'apt-get "$@" -q --error-on=any update'  # `with_fallback` sets the arguments
FALLING_BACK = "Continuing without the configured package sources."
# dpkg's own failure is not final: the upgrade may bring the fixed package.
_REPAIR = "dpkg --force-confdef --force-confold --configure --pending"
_CHANGE = (
    'apt-get "$@" -q -y --no-remove -o DPkg::Lock::Timeout=60 -o Dpkg::Use-Pty=0 '
    "-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
)
UPGRADE = f"{_REPAIR}; {REFRESH} && {_CHANGE} --fix-broken dist-upgrade"
_FAILED_PACKAGE = re.compile(r"dpkg: error processing (?:package |archive \S*/(?:\d+-)?)([^\s_]+)")
_BAD_SIGNATURE = ("W: GPG error", "W: OpenPGP signature", "W: An error occurred during the signature")
_FLOCK = struct.Struct("hhqqi4x")


def install_script(packages: Iterable[str]) -> str:
    """An unreachable source is no failure, because another one may have the packages."""
    install = f"{_CHANGE} --no-install-recommends install"
    # After an interrupted installation, apt resolves no new dependencies until the old ones are repaired.
    return f"{_REPAIR} || broken=1; apt-get -q update; [ ! $broken ] || {install} -f; {install} {shlex.join(packages)}"


def with_fallback(script: str, source: Path) -> str:
    """If the refresh fails, the rest of the script sees only `source`, which need not exist.

    Ignoring the failure would not be enough: the old lists may offer packages that cannot be downloaded.
    """
    options = f"-o Dir::Etc::SourceList={shlex.quote(str(source))} -o Dir::Etc::SourceParts=/dev/null"
    options += " -o APT::Get::List-Cleanup=0"
    fallback = f"echo '{FALLING_BACK}'; set -- {options}; {REFRESH}"
    return script.replace(REFRESH, f"{{ {REFRESH} || {{ {fallback}; }}; }}")


class Apt:
    def __init__(self, folder: Path, *, has_systemd: bool) -> None:
        self._folder, self._has_systemd, self._is_followed = folder, has_systemd, False
        self._log, self._status, self._owner = folder / "log", folder / "status", folder / "owner"

    def owner(self) -> str:
        """Of the job whose result has not been collected."""
        return text_of(self._owner)

    def is_running(self) -> bool:
        try:
            with self._log.open("rb") as log:
                fcntl.flock(log, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return not text_of(self._status)
        except FileNotFoundError:
            pass
        return False

    async def run(self, script: str, owner: str, log: Callable[[str], None]) -> str:
        """Follows the owner's earlier job, if there is one. Canceling does not stop apt. Raises Busy, TaskFailed.

        Returns the failure that made the script use its fallback, if any.
        """
        is_new = not owner or owner != self.owner()
        if self._is_followed or (is_new and self.is_running()):
            raise Busy(Message("apt is already running on this node. Wait until it has finished."))
        self._is_followed = True
        try:
            if is_new:
                await self._start(script, owner)
            errors, tolerated = await self._follow(log)
            self._owner.unlink(missing_ok=True)
        except OSError as error:
            raise TaskFailed(Message("apt failed: {reason}", reason=error)) from None
        finally:
            self._is_followed = False
        if text_of(self._status).strip() != "0":
            raise TaskFailed(describe_failure(errors))
        return tolerated

    async def _start(self, script: str, owner: str) -> None:
        self._folder.mkdir(mode=0o700, exist_ok=True)
        for file in (self._owner, self._status, self._log):
            file.unlink(missing_ok=True)
        scope = ("systemd-run", "--scope", "--collect", "--quiet") if self._has_systemd else ()
        (job := self._folder / "job").write_text(f'status=$1; shift\n{script}\necho $? >"$status"\n')
        with self._log.open("ab") as output:
            fcntl.flock(output, fcntl.LOCK_EX)
            self._owner.write_text(owner)
            await aio.launch(
                *("setsid", "--fork", *scope, "sh", str(job), str(self._status)),
                stdout=output,
                stderr=output,
                env={key: value for key, value in os.environ.items() if key != "NOTIFY_SOCKET"} | ENVIRONMENT,
                umask=0o022,
            )

    async def _follow(self, log: Callable[[str], None]) -> tuple[Iterable[str], str]:
        """Returns the error lines, and the failure before a fallback."""
        tolerated = ""
        errors, rest, end_s = deque[str](maxlen=ERRORS_KEPT), b"", time.monotonic() + JOB_S
        with self._log.open("rb") as output:
            while time.monotonic() < end_s:
                is_running = self.is_running()
                data = output.read(READ_BYTES)
                has_ended = not is_running and len(data) < READ_BYTES
                *lines, rest = (rest[-READ_BYTES:] + data + b"\n" * has_ended).split(b"\n")
                for line in (each.rstrip().rpartition(b"\r")[2].decode(errors="replace") for each in lines):
                    if line:
                        log(line)
                    if line.startswith(("E: ", "dpkg: error processing", *_BAD_SIGNATURE)):
                        errors.append(line)
                    elif line == FALLING_BACK:
                        tolerated = describe_failure(errors)
                        errors.clear()
                if has_ended:
                    return errors, tolerated
                await asyncio.sleep(0 if len(data) == READ_BYTES else POLL_S)
        raise TaskFailed(Message("apt is still running after four hours. Check it in the node's shell."))


def describe_failure(errors: Iterable[str]) -> str:
    # The cause of a bad signature, such as an expired key, is only a warning. The error after it is "not signed".
    reason = next((line[3:] for line in errors if line.startswith(("E: ", *_BAD_SIGNATURE))), "")
    names = dict.fromkeys(found[1] for line in errors if (found := _FAILED_PACKAGE.match(line)))
    if names and "/dpkg" in reason:
        return Message("Installing {packages} failed. See the task log for the cause.", packages=", ".join(names))
    if "remove is disabled" in reason:
        return Message("The upgrade would remove packages. Review it with apt full-upgrade in the node's shell.")
    return Message("apt failed: {reason}", reason=reason) if reason else Message("apt was interrupted.")


def held_lock() -> str:
    """A sentence that names the process which holds one of apt's locks, if any does."""
    for path in LOCKS:
        try:
            with path.open("rb") as lock:
                kind, *_, pid = _FLOCK.unpack(fcntl.fcntl(lock, fcntl.F_GETLK, _FLOCK.pack(fcntl.F_WRLCK, 0, 0, 0, 0)))
        except OSError:
            continue
        if kind != fcntl.F_UNLCK:
            program = text_of(Path(f"/proc/{pid}/comm")).strip()
            return Message("The apt lock is held by {program} (PID {pid}).", program=program, pid=pid)
    return ""
