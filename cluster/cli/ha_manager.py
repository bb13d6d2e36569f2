"""`ha-manager`: manage high availability, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, Values, argument, flag
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import ApiCommands, Invocation, as_lines
from cluster.cli.local_api import LocalApi
from cluster.cli.output import OUTPUT, Style, is_text, present, print_result, render
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import Conflict

if TYPE_CHECKING:
    from cluster.control.availability_requests import ConfigFile, Failover, MoveResult

COMMANDS = ApiCommands("ha-manager", LocalApi)
RESOURCES, RULES, STATUS = "/cluster/ha/resources", "/cluster/ha/rules", "/cluster/ha/status"
RESOURCE, RULE = f"{RESOURCES}/{{sid}}", f"{RULES}/{{rule}}"
GROUPS = "/cluster/ha/groups"
SID = argument("sid", "")


def show_status(call: Invocation) -> None:
    rows = call.request()
    lines = [f"{row['type']} {row['status']}" for row in rows]
    if not call.values.get("verbose"):
        present(rows, call.values, lines)
        return
    state = call.api.request(f"GET {STATUS}/manager_status", {})
    present(state, call.values, [*lines, "full cluster state:", *render(state, Style("json-pretty")).splitlines()])


def list_resources(call: Invocation) -> None:
    rows = _complete_rows(call, "ha.resources", "sid")
    present(rows, call.values, (line for row in sorted(rows, key=lambda each: each["sid"]) for line in _section(row)))


def _section(row: Values) -> Iterator[str]:
    yield row["sid"]
    yield from (f"\t{key} {value}" for key, value in sorted(row.items()) if key not in ("sid", "type") and value != "")
    yield ""


def _group_lines(rows: list[Values]) -> Iterator[str]:
    for row in rows:
        yield f"group: {row['group']}"
        yield from (f"\t{key} {value}" for key, value in sorted(row.items()) if key not in ("digest", "group", "type"))
        yield ""


def list_rules(columns: str, call: Invocation) -> None:
    rows = _complete_rows(call, "ha.rules", "rule")
    if is_text(call.values):
        for row in rows:
            row["enabled"] = int(not row.get("disable"))
            row["state"] = "ignored (conflicts)" if row.get("errors") else "in use"
            for error in row.get("errors", ()):
                print_error(f"WARN: {row['rule']} is not applied: {error}")
    print_result(call.values, rows, columns.split())


def _complete_rows(call: Invocation, method: str, key: str) -> list[Values]:
    """The rows that the endpoint selects, including the empty fields that it omits."""
    selected = {row[key] for row in call.request()}
    config: ConfigFile = call.daemon.call({"method": method})
    return [dict(row) for row in config["rows"] if row[key] in selected]


def move(call: Invocation) -> None:
    node = call.parameters["node"]
    result: MoveResult = call.request()
    if blocking := ", ".join(f"{each['sid']} ({each['cause']})" for each in result["blocking-resources"]):
        raise Conflict(f"Cannot move {result['sid']} to {node}. It is blocked by HA rules: {blocking}.")
    for sid in result["comigrated-resources"]:
        print(f"{sid} also moves to {node}.")


COMMANDS.derive(
    "status", f"GET {STATUS}/current", show_status, flag("verbose", "Also show the manager's state"), FORMAT
)
COMMANDS.derive("config", f"GET {RESOURCES}", list_resources, FORMAT, without="full")
COMMANDS.derive("add <sid>", f"POST {RESOURCES}")
COMMANDS.derive("set <sid>", f"PUT {RESOURCE}")
COMMANDS.derive("remove <sid>", f"DELETE {RESOURCE}")
COMMANDS.derive("retry <sid>", f"POST {RESOURCE}/retry")
for _name, _columns in (
    ("list", "rule"),
    ("config", "enabled state rule type resources comment nodes strict affinity"),
):
    COMMANDS.derive(f"rules {_name}", f"GET {RULES}", partial(list_rules, _columns), *OUTPUT, without="full")
COMMANDS.derive("rules add <type> <rule>", f"POST {RULES}")
COMMANDS.derive("rules set <type> <rule>", f"PUT {RULE}")
COMMANDS.derive("rules remove <rule>", f"DELETE {RULE}")
for _name in ("migrate", "relocate"):
    COMMANDS.derive(f"crm-command {_name} <sid> <node>", f"POST {RESOURCE}/{_name}", move)
    COMMANDS.alias(_name, f"crm-command {_name}")
COMMANDS.derive("crm-command arm-ha", f"POST {STATUS}/arm-ha")
COMMANDS.derive("crm-command disarm-ha <resource-mode>", f"POST {STATUS}/disarm-ha")
COMMANDS.derive("groupconfig", f"GET {GROUPS}", as_lines(_group_lines), FORMAT)
COMMANDS.derive("groupadd <group>", f"POST {GROUPS}")
COMMANDS.derive("groupset <group>", f"PUT {GROUPS}/{{group}}")
COMMANDS.derive("groupremove <group>", f"DELETE {GROUPS}/{{group}}")


@COMMANDS.add(
    "what-if",
    "Simulate node failures and show where each guest would restart.",
    argument("nodes", "Failed nodes, such as beta,gamma"),
    FORMAT,
)
def what_if(values: Values, daemon: BlockingClient) -> None:
    failovers: list[Failover] = daemon.call({"method": "ha.foresee", "nodes": values["nodes"].split(",")})
    present(failovers, values, map(_failover_line, failovers))


def _failover_line(failover: Failover) -> str:
    placement = f"fails over to {failover['target']}" if failover["target"] else f"stays on {failover['source']}"
    return f"{failover['sid']} {placement}. {failover['reason']}"


def _send(daemon: BlockingClient, command: str, subject: str = "", timeout_s: int = 0) -> None:
    daemon.call({"method": "ha.command", "command": command, "subject": subject, "timeout_s": timeout_s})


@COMMANDS.add(
    "crm-command stop",
    "Stop a resource.",
    SID,
    argument("timeout", "Seconds to wait for a shutdown before the guest is stopped", "integer"),
)
def stop(values: Values, daemon: BlockingClient) -> None:
    _send(daemon, "stop", values["sid"], values["timeout"])


@COMMANDS.add(
    "crm-command node-maintenance",
    "Enter or leave maintenance mode.",
    argument("how", "enable moves the node's resources away; disable moves them back", choices=("enable", "disable")),
    argument("node", "Node name"),
)
def node_maintenance(values: Values, daemon: BlockingClient) -> None:
    _send(daemon, f"{values['how']}-node-maintenance", values["node"])


@COMMANDS.add(
    "crm-command node-is-off",
    "Confirm that a node is powered off, so that its guests fail over.",
    argument("node", "Name of the unreachable node"),
)
def node_is_off(values: Values, daemon: BlockingClient) -> None:
    _send(daemon, "node-is-off", values["node"])


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
