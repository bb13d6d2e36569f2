"""The programs that have a counterpart in Proxmox VE."""

from __future__ import annotations

import importlib

from cluster.cli.arguments import Commands
from cluster.cli.dispatch import with_help

PROGRAMS = {
    "pvecm": "manage the cluster",
    "qm": "manage virtual machines",
    "pct": "manage containers",
    "ha-manager": "manage high availability",
    "pve-firewall": "inspect the firewall",
    "pvenode": "manage this node",
    "pvesr": "manage replication jobs",
    "pvesh": "call the REST API",
    "pvesm": "manage storages and volumes",
    "pveum": "manage users and permissions",
    "pveceph": "deploy and manage Ceph",
    "pveam": "manage container templates",
    "pveversion": "show the version",
    "vzdump": "back up guests",
    "qmrestore": "restore a virtual machine from a backup",
}


def commands_of(program: str) -> Commands:
    """A program without subcommands has one command of its own name."""
    module = "main" if program == "pvecm" else program.replace("-", "_")
    commands: Commands = importlib.import_module(f"cluster.cli.{module}").COMMANDS
    return with_help(commands) if commands.program else commands
