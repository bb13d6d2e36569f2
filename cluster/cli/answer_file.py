"""`pvecm answer-file`: print the installer's answer file for a new or a dead node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag, number, option, pick
from cluster.cli.membership import LINKS, REQUEST_S, given_links
from cluster.cli.output import present, show_plan
from cluster.cli.terminal import print_error, read_password
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.installation_requests import AnswerFile

COMMANDS = Commands()
_SETTINGS = (
    argument("name", "Node name"),
    flag("reinstall", "Replace the dead node of this name, with its former settings"),
    flag("gone", "With --reinstall and exactly half of the votes, declare the old installation permanently lost"),
    option("cidr", "Node's IP address and prefix length"),
    option("gateway", "Default gateway (default: this node's, if both are in one subnet)"),
    option("nic", "Name or MAC address of the management NIC, or several for a bond (default: like this node)"),
    flag("plain-network", "Use one untagged NIC instead of this node's bond and VLAN"),
    option("domain", "DNS domain (default: this node's)"),
    option("dns", "DNS servers, separated by commas, or none (default: this node's)"),
    option("disks", "Device name or serial number of the system disk, or two of them for a mirror"),
    option("filesystem", "Root file system (default: ext4)", ("ext4", "xfs")),
    flag("overwrite", "Erase the system disk even if it holds data"),
    flag("copy-ssh-keys", "Copy root's authorized SSH keys from this node"),
    flag("copy-keyboard", "Copy this node's keyboard layout, or with --reinstall the former one"),
    number("hours", "Hours until the join token expires (default: 24)", minimum=1),
)


@COMMANDS.add(
    "answer-file",
    "Print an answer file that installs a node and joins it to this cluster. Prompts for its root password.",
    *_SETTINGS,
    *(option(f"link{link}", "Node's address on this link: <IP>[/<prefix>][,interface=<name>]") for link in LINKS),
    DRY_RUN,
    FORMAT,
)
def answer_file(values: Values, daemon: BlockingClient) -> int:
    daemon.call({"method": "cluster.join-info"})  # fail before the password prompt
    fields = pick(values, *(each.name for each in _SETTINGS))
    request = {"method": "answer-file.create", "links": given_links(values), **fields}
    if values.get("dry-run"):
        checked: AnswerFile = daemon.call(request | {"password": "", "dry_run": True}, REQUEST_S)
        steps = ["If the cluster has no quorum, retire the old installation."] if values.get("gone") else []
        steps += [f"Create the join token {checked['token']}, and print the answer file."]
        return show_plan({"steps": steps, "warnings": checked["warnings"]}, values)
    result: AnswerFile = daemon.call(request | {"password": read_password()}, REQUEST_S)
    for warning in result["warnings"]:
        print_error(warning)
    present(result, values, result["content"].splitlines())
    return 0
