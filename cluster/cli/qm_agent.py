"""`qm guest`: use a VM's guest agent. The results are JSON, as on Proxmox VE."""

from __future__ import annotations

import base64
import json
import math
import sys
import time
from typing import Any

from cluster.cli.arguments import FORMAT, INVALID, Values, argument, flag, number, pick
from cluster.cli.endpoints import ApiCommands, Invocation
from cluster.cli.guest_options import VM, VMID
from cluster.cli.local_api import LocalApi
from cluster.cli.output import present
from cluster.cli.terminal import print_error, read_password
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = ApiCommands("qm", LocalApi, common=(FORMAT,))
CALL_S, WAIT_S, INPUT_BYTES_MAX = 60.0, 30, 1 << 20


def query(call: Invocation) -> None:
    if (result := call.request()["result"]) not in ({}, None):
        _print(call.values, result)


COMMANDS.derive("guest cmd <vmid> <command>", f"POST {VM}/agent", query)
COMMANDS.alias("agent", "guest cmd")


@COMMANDS.add(
    "guest exec",
    "Run a command in a VM, and print its output and exitcode.",
    VMID,
    argument("command", "Command to run, after --", "words"),
    flag("synchronous", "Wait for the command (default); with 0, print its process ID"),
    number("timeout", "Seconds to wait before printing the process ID (default: 30); 0 is unlimited"),
    flag("pass-stdin", "Pass up to 1 MiB of the standard input to the command"),
)
def execute(values: Values, daemon: BlockingClient) -> None:
    data = sys.stdin.buffer.read(INPUT_BYTES_MAX + 1) if values.get("pass-stdin") else b""
    if len(data) > INPUT_BYTES_MAX:
        raise InvalidInput(INVALID, fields={"pass-stdin": "the input is larger than 1 MiB"})
    pid = _call(values, daemon, "agent.exec", command=values["command"], data=base64.b64encode(data).decode() or None)
    end_s = time.monotonic() + (values.get("timeout", WAIT_S) or math.inf)
    while values.get("synchronous", True):
        if (status := _call(values, daemon, "agent.exec-status", pid=pid))["exited"]:
            _print(values, status)
            return
        if time.monotonic() > end_s:
            print_error("timeout reached, returning pid")
            break
        time.sleep(0.2)
    _print(values, {"pid": pid})


@COMMANDS.add("guest exec-status", "Show the result of a command.", VMID, argument("pid", "Its process ID", "integer"))
def show_status(values: Values, daemon: BlockingClient) -> None:
    _print(values, _call(values, daemon, "agent.exec-status", pid=values["pid"]))


@COMMANDS.add(
    "guest passwd",
    "Set a user's password in a VM.",
    VMID,
    argument("username", "User in the guest"),
    flag("crypted", "The password is already hashed"),
)
def set_password(values: Values, daemon: BlockingClient) -> None:
    if not (password := read_password()):
        raise InvalidInput("The password is empty.")
    _call(values, daemon, "agent.set-password", password=password, **pick(values, "username", "crypted"))


def _call(values: Values, daemon: BlockingClient, method: str, **fields: object) -> Any:
    return daemon.call({"method": method, "vmid": values["vmid"], **fields}, CALL_S)


def _print(values: Values, data: object) -> None:
    """Scripts search for text such as `"exitcode" : 0`."""
    text = data if isinstance(data, str) else json.dumps(data, indent=3, separators=(",", " : "), sort_keys=True)
    present(data, values, text.splitlines())
