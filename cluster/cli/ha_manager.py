"""`ha-manager`: manage high availability, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING

from cluster.cli import main as pvecm
from cluster.cli.arguments import (
    FORMAT,
    Commands,
    Parameter,
    Values,
    argument,
    config_values,
    flag,
    number,
    option,
    pick,
)
from cluster.cli.output import present
from cluster.control.blocking import BlockingClient
from cluster.errors import Conflict

if TYPE_CHECKING:
    from cluster.control.availability_requests import ConfigFile, Failover, MoveResult

COMMANDS = Commands("ha-manager")
SID = argument("sid", "Resource ID, such as vm:100 or 100")
RULE = argument("rule", "Rule name")
RULE_TYPES = ("node-affinity", "resource-affinity")
RULE_TYPE = argument("type", "Rule type: node-affinity or resource-affinity", choices=RULE_TYPES)
STATES = ("started", "stopped", "enabled", "disabled", "ignored")
RESOURCE_SETTINGS = (
    option("state", f"Requested state: {', '.join(STATES)}", STATES),
    number("max_restart", "Number of restart attempts on the same node (default: 1)"),
    number("max_relocate", "Number of attempts on other nodes after that (default: 1)"),
    flag("failback", "Migrate back when a preferred node returns (default: 1)"),
    flag("auto-rebalance", "Allow automatic rebalancing to migrate the guest (default: 1)"),
    option("after", "Guests to wait for before starting, with optional ports, such as 101:5432,102"),
    option("comment", "Description of the resource"),
)
RULE_SETTINGS = (
    option("resources", "Resources that the rule applies to, such as vm:100,ct:101"),
    option("nodes", "Preferred nodes, with optional priorities, such as alpha:2,beta"),
    flag("strict", "Never run the resources on other nodes"),
    flag("disable", "Disable the rule"),
    option("affinity", "positive keeps the resources together, negative apart", ("positive", "negative")),
    option("comment", "Description of the rule"),
)
UPDATE_OPTIONS = (
    option("delete", "Comma-separated list of settings to delete"),
    option("digest", "Apply the change only if the configuration has this digest"),
)


@COMMANDS.add("status", "Show the status of the quorum, the HA manager, the nodes and the resources.", FORMAT)
def status(values: Values, daemon: BlockingClient) -> None:
    rows = daemon.call({"method": "ha.status-lines"})
    present(rows, values, (f"{row['type']} {row['status']}" for row in rows))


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


# --- resources and rules ----------------------------------------------------------------------------------------------


def _list(method: str, heading: str, values: Values, daemon: BlockingClient) -> None:
    config: ConfigFile = daemon.call({"method": method})
    rows = [row for row in config["rows"] if values.get("type", row["type"]) == row["type"]]
    present(rows, values, (line for row in rows for line in _section(heading, row)))


def _section(heading: str, row: Mapping[str, object]) -> Iterator[str]:
    yield heading.format_map(row)
    for key, value in row.items():
        if key not in ("sid", "rule", "type", "order", "errors") and value != "":
            yield f"\t{key} {value}"
    if isinstance(errors := row.get("errors"), list):
        yield from (f"\t# not applied: {error}" for error in errors)
    yield ""


def _change(method: str, settings: tuple[Parameter, ...], action: str, values: Values, daemon: BlockingClient) -> None:
    request = {"method": method, "act": action, **pick(values, "sid", "rule", "type", "digest", "purge")}
    delete = values.get("delete", "").replace(",", " ").split()
    daemon.call(request | {"values": config_values(values, settings), "delete": delete})


def _move(how: str, values: Values, daemon: BlockingClient) -> None:
    node = values["node"]
    result: MoveResult = daemon.call({"method": "ha.move", "sid": values["sid"], "node": node, "how": how})
    if blocking := ", ".join(f"{each['sid']} ({each['cause']})" for each in result["blocking-resources"]):
        raise Conflict(f"Cannot move {result['sid']} to {node}. It is blocked by HA rules: {blocking}.")
    for sid in result["comigrated-resources"]:
        print(f"{sid} also moves to {node}.")


_resource = partial(_change, "ha.change-resource", RESOURCE_SETTINGS)
_TYPE = option("type", "List only resources of this type: vm or ct", ("vm", "ct"))
_PURGE = flag("purge", "Also remove the resource from HA rules (default: 1)")
COMMANDS.add("config", "List the HA resources.", _TYPE, FORMAT)(partial(_list, "ha.resources", "{sid}"))
COMMANDS.add("add", "Enable HA for a guest.", SID, *RESOURCE_SETTINGS)(partial(_resource, "add"))
COMMANDS.add("set", "Change an HA resource.", SID, *RESOURCE_SETTINGS, *UPDATE_OPTIONS)(partial(_resource, "change"))
COMMANDS.add("remove", "Disable HA for a guest.", SID, _PURGE)(partial(_resource, "remove"))

_rule = partial(_change, "ha.change-rule", RULE_SETTINGS)
_rules = partial(_list, "ha.rules", "{type}: {rule}")
_FILTER = option("type", "List only rules of this type: node-affinity or resource-affinity", RULE_TYPES)
_RULE_PARAMETERS = (RULE_TYPE, RULE, *RULE_SETTINGS)
COMMANDS.add("rules config", "List the HA rules.", _FILTER, FORMAT)(_rules)
COMMANDS.add("rules list", "List the HA rules.", _FILTER, FORMAT)(_rules)
COMMANDS.add("rules add", "Add an HA rule.", *_RULE_PARAMETERS)(partial(_rule, "add"))
COMMANDS.add("rules set", "Change an HA rule.", *_RULE_PARAMETERS, *UPDATE_OPTIONS)(partial(_rule, "change"))
COMMANDS.add("rules remove", "Remove an HA rule.", RULE)(partial(_rule, "remove"))

for _how, _text in (("migrate", "Live-migrate a resource."), ("relocate", "Restart a resource on another node.")):
    for _name in (_how, f"crm-command {_how}"):
        COMMANDS.add(_name, _text, SID, argument("node", "Target node"))(partial(_move, _how))

# --- commands for the HA manager --------------------------------------------------------------------------------------


def _send(daemon: BlockingClient, command: str, subject: str = "", timeout_s: int = 0) -> None:
    daemon.call({"method": "ha.command", "command": command, "subject": subject, "timeout_s": timeout_s})


@COMMANDS.add("retry", "Retry a resource that is in the error state.", SID)
def retry(values: Values, daemon: BlockingClient) -> None:
    _send(daemon, "retry", values["sid"])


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


@COMMANDS.add(
    "crm-command disarm-ha",
    "Disarm HA: release all leases and watchdogs.",
    argument("resource-mode", "State of the resources while disarmed: freeze or ignore", choices=("freeze", "ignore")),
)
def disarm(values: Values, daemon: BlockingClient) -> None:
    _send(daemon, "disarm-ha", values["resource-mode"])


@COMMANDS.add("crm-command arm-ha", "Rearm HA.")
def arm(_values: Values, daemon: BlockingClient) -> None:
    _send(daemon, "arm-ha")


def main() -> int:
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
