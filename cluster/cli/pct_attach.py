"""The commands of `pct` that run a program in a container.

This process runs lxc-attach itself, so a command in a container gets its terminal and signals, and sets its exit code.
"""

from __future__ import annotations

import contextlib
import grp
import os
import pwd
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from typing import IO, TYPE_CHECKING, Any

from cluster.cli.arguments import FORMAT, INVALID, Commands, Values, argument, flag, option
from cluster.cli.guest_options import VMID
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotRunning, Unavailable

if TYPE_CHECKING:
    from cluster.control.guest_requests import StoredConfig

COMMANDS = Commands("pct", common=(FORMAT,))
KEEP_ENV = flag("keep-env", "Pass the environment variables on (default: 1)")
OWNERSHIP = (
    option("user", "Owner of the file (default: root)"),
    option("group", "Group of the file (default: root)"),
    option("perms", "File mode (default: 644)"),
)


@COMMANDS.add(
    "exec", "Run a command in a container.", VMID, argument("command", "Command to run, after --", "words"), KEEP_ENV
)
@COMMANDS.add("enter", "Start a shell in a container.", VMID, KEEP_ENV)
def execute(values: Values, daemon: BlockingClient) -> int:
    return _lxc_attach(values, daemon, values.get("command", []), keep_env=values.get("keep-env", True))


@COMMANDS.add(
    "push",
    "Copy a file into a running container.",
    VMID,
    argument("file", "Source path on the host"),
    argument("destination", "Destination path in the container"),
    *OWNERSHIP,
)
def push(values: Values, daemon: BlockingClient) -> int:
    words = ["sh", "-c", 'umask 077; cat >"$0" && chown -- "$1" "$0" && chmod -- "$2" "$0"', values["destination"]]
    words += [f"{values.get('user', 0)}:{values.get('group', 0)}", values.get("perms", "644")]
    with _open(values, "file", "rb") as file, subprocess.Popen(["cat"], stdin=file, stdout=subprocess.PIPE) as piped:
        return _lxc_attach(values, daemon, words, stdin=piped.stdout, stdout=subprocess.DEVNULL)


@COMMANDS.add(
    "pull",
    "Copy a file from a running container.",
    VMID,
    argument("path", "Source path in the container"),
    argument("destination", "Destination path on the host"),
    *OWNERSHIP,
)
def pull(values: Values, daemon: BlockingClient) -> int:
    """Buffer the file, so that the destination is untouched if the source cannot be read."""
    owner = _host_id(values, "user", pwd.getpwnam), _host_id(values, "group", grp.getgrnam)
    if not re.fullmatch(r"0?[0-7]{1,4}", values.get("perms", "0")):
        raise InvalidInput(INVALID, fields={"perms": "must be an octal mode, such as 0640"})
    with tempfile.TemporaryFile(dir="/var/tmp") as copy:
        if status := _lxc_attach(values, daemon, ["cat", "--", values["path"]], stdin=subprocess.DEVNULL, stdout=copy):
            return status
        copy.seek(0)
        with _open(values, "destination", "wb") as file:
            if owner != (-1, -1):
                os.fchown(file.fileno(), *owner)
            if "perms" in values:
                os.fchmod(file.fileno(), int(values["perms"], 8))
            shutil.copyfileobj(copy, file)
    return 0


def _host_id(values: Values, name: str, look_up: Callable[[str], Sequence[Any]]) -> int:
    """The ID of a user or group, or -1 to leave it unchanged."""
    if name not in values:
        return -1
    try:
        return int(values[name] if re.fullmatch(r"[0-9]{1,9}", values[name]) else look_up(values[name])[2])
    except KeyError:
        raise InvalidInput(INVALID, fields={name: "does not exist on this host"}) from None


@contextlib.contextmanager
def _open(values: Values, name: str, mode: str) -> Iterator[IO[bytes]]:
    try:
        with open(values[name], mode) as file:
            yield file
    except OSError as error:
        raise InvalidInput("The file cannot be copied.", fields={name: str(error.strerror)}) from None


def _lxc_attach(
    values: Values, daemon: BlockingClient, words: list[str], *, keep_env: bool = False, **streams: Any
) -> int:
    if daemon.call({"method": "container.interfaces", "vmid": values["vmid"]}) is None:
        raise NotRunning(f"CT {values['vmid']} not running")
    config: StoredConfig = daemon.call({"method": "guest.config", "vmid": values["vmid"]})
    command = ["lxc-attach", "-P", "/var/lib/lxc", "-n", config["lxc_name"]]
    command += ["--keep-env"] if keep_env else ["--clear-env", "--keep-var", "TERM"]
    command += ["-v", "HOME=/root", "--", *words]
    try:
        if not streams:
            return subprocess.call(command)
        # If any stream is a terminal, lxc-attach passes the data through a pseudo-terminal. So capture stderr too.
        result = subprocess.run(command, **streams, stderr=subprocess.PIPE)
    except FileNotFoundError:
        raise Unavailable("LXC is not installed on this node. Install the package lxc.") from None
    if result.stderr:
        print_error(result.stderr.decode(errors="replace").strip())
    return result.returncode
