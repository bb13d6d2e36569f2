"""`pvenode`: manage this node's configuration, certificates and tasks, and all of its guests at once."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator

from cluster.cli import pvenode_acme, pvenode_release
from cluster.cli.arguments import FORMAT, Values
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines, as_table
from cluster.cli.input_files import read_file
from cluster.cli.local_api import LocalApi
from cluster.cli.output import OUTPUT, format_time, is_text, print_result

COMMANDS = ApiCommands("pvenode", LocalApi)
CUSTOM, TASK = f"{NODE}/certificates/custom", f"{NODE}/tasks/{{upid}}"


def config_lines(config: Values) -> Iterator[str]:
    yield from (f"#{line}" for line in config.get("description", "").splitlines())
    yield from (f"{key}: {config[key]}" for key in sorted(config.keys() - {"description", "digest"}))


def show_certificates(call: Invocation) -> None:
    result = call.request()
    if not is_text(call.values):
        print_result(call.values, result)
        return
    for certificate in result if isinstance(result, list) else [result]:
        certificate.pop("pem", None)
        print_result(call.values, _with_dates(certificate, "notbefore", "notafter"))


def set_certificate(call: Invocation) -> None:
    for name in call.parameters.keys() & {"certificates", "key"}:
        call.parameters[name] = read_file(name, call.parameters[name])
    show_certificates(call)


def list_tasks(call: Invocation) -> None:
    tasks = call.request()
    for task in tasks:
        if not re.fullmatch(r"OK|RUNNING|UNKNOWN|WARNINGS: \d+", task.setdefault("status", "UNKNOWN")):
            task["status"] = "ERROR"
    if is_text(call.values):
        tasks = [_with_dates(task, "starttime", "endtime") for task in tasks]
    print_result(call.values, tasks, ("upid", "type", "id", "user", "starttime", "endtime", "status"))


def _with_dates(row: Values, *names: str) -> Values:
    return row | {name: format_time(row[name]) for name in names if row.get(name)}


COMMANDS.derive("config get", f"GET {NODE}/config", as_lines(config_lines), FORMAT)
COMMANDS.derive("config set", f"PUT {NODE}/config")
COMMANDS.derive("startall", f"POST {NODE}/startall")
COMMANDS.derive("stopall", f"POST {NODE}/stopall")
COMMANDS.derive("migrateall <target>", f"POST {NODE}/migrateall")
COMMANDS.derive(
    "wakeonlan <node>", f"POST {NODE}/wakeonlan", as_lines(lambda mac: [f"Wake on LAN packet sent for '{mac}'"])
)
COMMANDS.derive("cert info", f"GET {NODE}/certificates/info", show_certificates, *OUTPUT)
COMMANDS.derive("cert set <certificates> [<key>]", f"POST {CUSTOM}", set_certificate, *OUTPUT)
COMMANDS.derive("cert delete [<restart>]", f"DELETE {CUSTOM}")
COMMANDS.derive("task list", f"GET {NODE}/tasks", list_tasks, *OUTPUT)
COMMANDS.derive("task status <upid>", f"GET {TASK}/status", as_table(), *OUTPUT)
COMMANDS.derive(
    "task log <upid>", f"GET {TASK}/log", as_lines(lambda rows: (row["t"] for row in rows)), fixed={"limit": 0}
)
COMMANDS.update(pvenode_acme.COMMANDS)
COMMANDS.update(pvenode_release.COMMANDS)


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
