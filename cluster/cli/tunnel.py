"""`pvecm mtunnel`: the command that Proxmox VE runs over SSH before a migration. It never runs the peer's commands."""

from __future__ import annotations

import ipaddress
import sys

from cluster.cli.arguments import FORMAT, INVALID, Commands, Values, argument, flag, option
from cluster.cli.output import present
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = Commands()


@COMMANDS.add(
    "mtunnel",
    "Hold a migration tunnel open until 'quit' is read, for compatibility with Proxmox VE.",
    argument("extra-args", "Not supported", optional=True),
    flag("get_migration_ip", "Print this node's address in the migration network and exit"),
    option("migration_network", "Migration network in CIDR notation, such as 192.0.2.0/24"),
    flag("run-command", "Not supported"),
    FORMAT,
    exits=((1, "no quorum"),),
)
def mtunnel(values: Values, daemon: BlockingClient) -> int:
    for name in ("run-command", "extra-args"):
        if values.get(name):
            raise InvalidInput(INVALID, fields={name: "running commands through the tunnel is not supported"})
    report = daemon.call({"method": "engine.report"})
    if report["running"] and not (report["quorum"] and report["quorum"]["quorate"]):
        present({"quorate": False}, values, ["no quorum"])
        return 1
    if values.get("get_migration_ip"):
        address = _local_address(daemon, values["migration_network"]) if values.get("migration_network") else ""
        present({"ip": address}, values, [f"ip: '{address}'" if address else "no ip"])
        return 0
    present({"tunnel": "online"}, values, ["tunnel online"])
    sys.stdout.flush()
    for line in sys.stdin:
        if line.strip() == "quit":
            break
    return 0


def _local_address(daemon: BlockingClient, cidr: str) -> str:
    """This host's address in the network, or "" if it has none."""
    try:
        network = ipaddress.ip_network(cidr, strict=False)
    except ValueError:
        raise InvalidInput(INVALID, fields={"migration_network": "must be a network such as 192.0.2.0/24"}) from None
    for row in daemon.call({"method": "network.interfaces"}):
        for address in filter(None, (row.get("address"), row.get("address6"))):
            if ipaddress.ip_address(address.partition("/")[0]) in network:
                return str(address)
    return ""
