"""The `pvecm` commands that create, join, leave and rename a cluster.

The daemon does the work as a task. Passwords are prompted for, and never passed as arguments. A password is sent only
after the peer's certificate fingerprint has been confirmed.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING

from cluster.cli.arguments import (
    DRY_RUN,
    FORMAT,
    INVALID,
    Commands,
    Values,
    argument,
    flag,
    flags,
    number,
    option,
    pick,
)
from cluster.cli.output import present, show_plan
from cluster.cli.task import follow, run_task
from cluster.cli.terminal import print_error, printable, prompt, prompt_password
from cluster.control.blocking import BlockingClient
from cluster.errors import Conflict, InvalidInput
from cluster.version import JOIN_API_VERSION

if TYPE_CHECKING:
    from cluster.control.membership_requests import StateBeforeJoin

COMMANDS = Commands()
LINKS = range(8)
MOUNT = "/etc/pve"
REQUEST_S = 60.0

LINK_OPTIONS = tuple(
    option(f"link{link}", "Node's address on this link: [address=]<IP or name>[,priority=<0..255>]") for link in LINKS
)
NODE_ID = number("nodeid", "Node ID (default: the lowest free ID)", minimum=1)
VOTES = number("votes", "Number of votes for the node (default: 1)")
EVACUATE = flag("evacuate", "First migrate the node's guests and replication jobs to other nodes")
EVACUATION_S = 48 * 3600.0
JOIN_OPTIONS = (
    *LINK_OPTIONS,
    flag("import", "Import this node's guests and configuration; preview the result with --dry-run"),
    flag("witness", "Join as a witness node, which stores the configuration and runs no guests"),
    flag("replace", "Replace the dead node of the same name, and keep its guests and settings"),
    NODE_ID,
    VOTES,
    flag("force", "Join even if this node's preflight checks fail"),
    DRY_RUN,
    FORMAT,
)
FORCE_LEAVE = flag("force", "Leave without updating the cluster, for example if it has no quorum")
NEW_NAME = argument("name", "New name")


def run_or_plan(values: Values, daemon: BlockingClient, request: Mapping[str, object]) -> int:
    """Run the request as a task, or show its plan with --dry-run."""
    if values.get("dry-run"):
        return show_plan(daemon.call({"method": "cluster.plan", "asked": request}, REQUEST_S), values)
    return run_task(values, daemon, request, REQUEST_S)


def given_links(values: Values) -> dict[int, str]:
    return {link: values[f"link{link}"] for link in LINKS if f"link{link}" in values}


@COMMANDS.add(
    "create",
    "Create a cluster with this node as its first member.",
    argument("clustername", "Cluster name: at most 15 letters, digits and hyphens"),
    *LINK_OPTIONS,
    number("nodeid", "Node ID (default: 1)", minimum=1),
    VOTES._replace(minimum=1),
    number("token-coefficient", "Milliseconds added to corosync's token timeout per node (default: 125)"),
    DRY_RUN,
    FORMAT,
)
def create(values: Values, daemon: BlockingClient) -> int:
    fields = pick(values, "clustername", "nodeid", "votes", "token-coefficient")
    return run_or_plan(values, daemon, {"method": "cluster.create", "links": given_links(values), **fields})


@COMMANDS.add(
    "add",
    "Join this node to a cluster, using a member's root password.",
    argument("hostname", "Host name or IP address of a cluster member"),
    *JOIN_OPTIONS,
    option("fingerprint", "Expected SHA-256 fingerprint of the member's certificate"),
    flag("use_ssh", "Not supported: nodes always join over HTTPS"),
)
def add(values: Values, daemon: BlockingClient) -> int:
    refuse_inside_mount()
    if values.get("use_ssh"):
        raise InvalidInput(INVALID, fields={"use_ssh": "not supported; nodes join over HTTPS, so omit this option"})
    daemon.call({"method": "version"})  # fail before the password prompt if the daemon is down
    hostname = values["hostname"]
    password = root_password(hostname)
    fingerprint = values.get("fingerprint") or _confirm_fingerprint(hostname)
    return join_cluster(values, daemon, {"hostname": hostname, "password": password, "fingerprint": fingerprint})


def join_cluster(values: Values, daemon: BlockingClient, credentials: Mapping[str, str]) -> int:
    fields = pick(values, "nodeid", "votes", "force", "witness", "replace")
    fields |= {"brings": True} if values.get("import") else {}
    request = {"method": "cluster.join", "links": given_links(values), **credentials, **fields}
    return run_or_plan(values, daemon, request)


def root_password(hostname: str) -> str:
    password = prompt_password(f"Password for root@pam on {printable(hostname)}: ")
    if not password:
        raise InvalidInput("A password is required.", fields={"password": "must not be empty"})
    return password


def _confirm_fingerprint(hostname: str) -> str:
    from cluster.control.pinned import PORT, probe_fingerprint

    fingerprint = probe_fingerprint(hostname, PORT)
    print(f"The certificate of {printable(hostname)} has this SHA-256 fingerprint:\n  {fingerprint}", flush=True)
    if prompt("Does it match the fingerprint shown on that node? Type 'yes' to continue: ") != "yes":
        raise Conflict("The fingerprint was not confirmed. The password was not sent, and nothing was changed.")
    return fingerprint


def refuse_inside_mount() -> None:
    """Joining and leaving replace the store, which would leave a shell inside the mount in a deleted directory."""
    mount = os.environ.get("QUIRE_MOUNT", MOUNT)
    if mount == "none":
        return
    try:
        cwd = os.getcwd()
    except FileNotFoundError:
        return
    mount = os.path.realpath(mount)
    if cwd == mount or cwd.startswith(mount + "/"):
        raise Conflict(f"The working directory is inside {mount}, which this command replaces. Change directory first.")


@COMMANDS.add(
    "leave",
    "Remove this node from its cluster and make it standalone.",
    FORCE_LEAVE,
    flag("even-if-alive", "With --force, leave even if a missing node responds"),
    EVACUATE,
    DRY_RUN,
    FORMAT,
    failed=1,
)
def leave(values: Values, daemon: BlockingClient) -> int:
    refuse_inside_mount()
    request = {"method": "cluster.leave", **flags(values, "force", "even-if-alive"), **pick(values, "evacuate")}
    if values.get("evacuate") and not values.get("dry-run"):
        return follow(values, daemon, daemon.call(request, REQUEST_S)["upid"], EVACUATION_S)
    return run_or_plan(values, daemon, request)


@COMMANDS.add(
    "undo join",
    "Leave the cluster and restore this node's previous configuration, within 24 hours of joining.",
    FORCE_LEAVE,
    DRY_RUN,
    FORMAT,
    failed=1,
)
def undo_join(values: Values, daemon: BlockingClient) -> int:
    refuse_inside_mount()
    if not values.get("dry-run"):
        return run_task(values, daemon, {"method": "cluster.undo-join", **flags(values, "force")}, REQUEST_S)
    state: StateBeforeJoin = daemon.call({"method": "cluster.former-stores"}, REQUEST_S)
    if (joined := state["joined"]) is None:
        return show_plan({"obstacle": "This node has not joined a cluster in the last 24 hours."}, values)
    return show_plan({"steps": [f"Leave {joined['cluster']}.", f"Restore {joined['backup']}."]}, values)


@COMMANDS.add(
    "addnode",
    "Add a node to corosync.conf, for internal use. Reverted unless the node joins within a few minutes.",
    argument("node", "Name of the new node"),
    *LINK_OPTIONS,
    NODE_ID,
    VOTES,
    flag("force", "Add the node even if an offline node has the same name"),
    option("new_node_ip", "Node's address, if the cluster has one link and no --link option is given"),
    number("apiversion", "Join API version of the new node"),
    DRY_RUN,
    FORMAT,
)
def addnode(values: Values, daemon: BlockingClient) -> int:
    fields = pick(values, "node", "nodeid", "votes", "force", "new_node_ip", "apiversion")
    request = {"method": "cluster.add-node", "links": given_links(values), **fields}
    if values.get("dry-run"):
        return run_or_plan(values, daemon, request)
    added = daemon.call(request, REQUEST_S)
    for warning in added["warnings"]:
        print_error(warning)
    present(pick(added, "corosync_conf", "warnings"), values)  # never print the corosync key
    return 0


@COMMANDS.add(
    "rename node",
    "Rename a node and update all references to it.",
    argument("node", "Current name of the node"),
    NEW_NAME,
    DRY_RUN,
    FORMAT,
    failed=1,
)
@COMMANDS.add("rename cluster", "Rename the cluster.", NEW_NAME, DRY_RUN, FORMAT, failed=1)
def rename(values: Values, daemon: BlockingClient) -> int:
    return run_or_plan(values, daemon, {"method": "cluster.rename", **pick(values, "node", "name")})


@COMMANDS.add("apiver", "Show this node's join API version.", FORMAT)
def apiver(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "version"})  # a node whose daemon is down cannot be joined with any version
    present(JOIN_API_VERSION, values, [str(JOIN_API_VERSION)])
