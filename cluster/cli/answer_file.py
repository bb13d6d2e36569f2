"""`pvecm answer-file`: print the installer's answer file for a new or a dead node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, Commands, Values, argument, flag, number, option, pick
from cluster.cli.membership import LINKS, REQUEST_S, given_links
from cluster.cli.output import present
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
    option("nic", "Name or MAC address of the NIC for vmbr0 (default: the only connected NIC)"),
    option("domain", "DNS domain (default: this node's)"),
    option("dns", "DNS servers, separated by commas (default: this node's)"),
    option("disks", "Device name or serial number of the system disk, or two of them for a mirror"),
    option("filesystem", "Root file system (default: ext4)", ("ext4", "xfs")),
    flag("overwrite", "Erase the system disk even if it holds data"),
    number("hours", "Hours until the join token expires (default: 24)", minimum=1),
)


@COMMANDS.add(
    "answer-file",
    "Print an answer file that installs a node and joins it to this cluster. Prompts for its root password.",
    *_SETTINGS,
    *(option(f"link{link}", "Node's address on this link: <IP>[/<prefix>][,interface=<name>]") for link in LINKS),
    FORMAT,
)
def answer_file(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "cluster.join-info"})  # fail before the password prompt
    fields = pick(values, *(each.name for each in _SETTINGS))
    request = {"method": "answer-file.create", "links": given_links(values), "password": read_password(), **fields}
    result: AnswerFile = daemon.call(request, REQUEST_S)
    for warning in result["warnings"]:
        print_error(warning)
    present(result, values, result["content"].splitlines())
