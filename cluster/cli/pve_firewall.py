"""`pve-firewall`: inspect this node's firewall, which is part of the daemon and not a service of its own."""

from __future__ import annotations

import re
import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, INVALID, Commands, Values, flag, number, option, pick
from cluster.cli.dispatch import dispatch
from cluster.cli.output import present
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.control.firewall_requests import FirewallConfig, FirewallState, Reachability

COMMANDS = Commands("pve-firewall", common=(FORMAT,))
LOAD_S = 60.0
OUTSIDE = "198.51.100.254"  # reserved for documentation
ANY_PORT, PORT_MAX = 49152, 65535


@COMMANDS.add("status", "Show whether the firewall is enabled and its rules are loaded.")
def show_status(values: Values, daemon: BlockingClient) -> None:
    status: FirewallState = daemon.call({"method": "firewall.status"}, LOAD_S)
    line = f"Status: {'disabled' if status['state'] == 'off' else 'enabled'}/running"
    present(status, values, [f"{line} (pending changes)" if status["problem"] else line], [status["problem"]])
    _print_warnings(daemon)


@COMMANDS.add("compile", "Print this node's nftables rules.")
def show_rules(values: Values, daemon: BlockingClient) -> None:
    rules: str = daemon.call({"method": "firewall.ruleset"}, LOAD_S)
    present(rules, values, rules.splitlines() or ["firewall disabled"])
    _print_warnings(daemon)


@COMMANDS.add("start", "Load the rules now, if the firewall is enabled.")
@COMMANDS.add("restart", "Reload the rules, if the firewall is enabled.")
def reload(_values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "firewall.ruleset", "reload": True}, LOAD_S)
    _print_warnings(daemon)


COMMANDS.unsupported("To disable the firewall, run: pvesh set /cluster/firewall/options --enable 0", "stop")


@COMMANDS.add("localnet", "Show the local network, and the addresses of the other nodes.")
def show_local_network(values: Values, daemon: BlockingClient) -> None:
    nodes = daemon.call({"method": "status"})["cluster"]["nodes"]
    local = next(node for node in nodes if node["local"])
    detected = daemon.call({"method": "firewall.status"}, LOAD_S)["local_network"]
    config: FirewallConfig = daemon.call({"method": "firewall", "place": "/"})
    defined = next((row["cidr"] for row in config["aliases"] if str(row["name"]).lower() == "local_network"), "")
    lines = [
        f"local hostname: {local['name']}",
        f"local IP address: {local['address']}",
        f"network auto detect: {detected}",
        f"using {'user defined' if defined else 'detected'} local_network: {defined or detected}",
    ]
    if links := [(node["name"], link) for node in nodes if node is not local for link in node["links"]]:
        lines += ["", "accepting corosync traffic from/to:"]
        lines += [f" - {name}: {link['address']} (link: {link['number']})" for name, link in links]
    present({"address": local["address"], "local_network": defined or detected}, values, lines)


@COMMANDS.add(
    "simulate",
    "Show the verdict for the first packet of a connection.",
    option("from", "Source: host, outside (default), or a guest such as vm100 or ct101"),
    option("to", "Destination: host (default), outside or a guest"),
    option("protocol", "tcp (default) or udp", ("tcp", "udp")),
    option("source", f"Source address (default for outside: {OUTSIDE})"),
    option("dest", "Destination address"),
    number("sport", f"Source port (default: {ANY_PORT})", minimum=1),
    number("dport", f"Destination port (default: {ANY_PORT})", minimum=1),
    flag("verbose", "Also show the rule that decides at each filter"),
)
def simulate(values: Values, daemon: BlockingClient) -> None:
    if values.get("sport", 0) > PORT_MAX:
        raise InvalidInput(INVALID, fields={"sport": f"must be at most {PORT_MAX}"})
    packet = {"from": "outside", "to": "host", "proto": values.get("protocol", "tcp")}
    packet |= pick(values, "from", "to", "source", "dest", "dport", "sport")
    node = daemon.call({"method": "status"})["cluster"]["local_node"]
    request = {
        "method": "firewall.reach",
        "sender": _end(node, "from", packet["from"], packet.get("source", "")),
        "receiver": _end(node, "to", packet["to"], packet.get("dest", "")),
        "dport": str(packet.get("dport", ANY_PORT)),
    }
    result: Reachability = daemon.call(request | pick(packet, "proto", "sport"))
    lines = ["Test packet:", *(f"  {name:<8}: {value}" for name, value in packet.items())]
    if values.get("verbose"):
        lines += [
            f"{step['at']} {step['way']}: {step['verdict']} ({step['rule'] or step['why']})" for step in result["steps"]
        ]
    present(result, values, [*lines, f"ACTION: {result['verdict']}"])
    _print_warnings(daemon)


def _print_warnings(daemon: BlockingClient) -> None:
    for warning in daemon.call({"method": "firewall.warnings"}, LOAD_S):
        print_error(warning)


def _end(node: str, name: str, zone: str, address: str) -> str:
    if zone == "outside":
        return address or OUTSIDE
    if not re.fullmatch(r"host|(vm|ct)[0-9]+", zone):
        raise InvalidInput(INVALID, fields={name: "must be host, outside, or a guest such as vm100 or ct101"})
    return f"{node if zone == 'host' else zone[2:]} {address}"


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
