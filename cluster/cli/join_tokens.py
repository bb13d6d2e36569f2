"""`pvecm join`, `join-info` and `token`: join a cluster with its join information, with or without a join token."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, number, pick
from cluster.cli.membership import JOIN_OPTIONS, REQUEST_S, join_cluster, refuse_inside_mount, root_password
from cluster.cli.output import present, show, show_plan, style_of
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.membership_requests import DecodedInvitation, JoinInformation
    from cluster.control.token_requests import JoinTokenRow, NewJoinToken

COMMANDS = Commands()
SIZE_MAX = 8192  # characters read from standard input; the daemon's limit is lower
# Standard input keeps a token out of the process list.
JOIN_INFORMATION = argument("string", "Join information, or - to read it from standard input", pasted=True)
NAME = argument("name", "Token name")


@COMMANDS.add(
    "join",
    "Join this node to a cluster, using its join information. A join token replaces the password.",
    JOIN_INFORMATION,
    *JOIN_OPTIONS,
    failed=1,
)
def join(values: Values, daemon: BlockingClient) -> int:
    refuse_inside_mount()
    return join_cluster(values, daemon, join_credentials(values, daemon))


def join_credentials(values: Values, daemon: BlockingClient) -> dict[str, str]:
    """The peer in the join information, with its token. Without a token, this prompts for the password."""
    text = sys.stdin.read(SIZE_MAX) if values["string"] == "-" else values["string"]
    decoded: DecodedInvitation = daemon.call({"method": "cluster.decode-invitation", "text": text}, REQUEST_S)
    peer = {"hostname": decoded["address"], "fingerprint": decoded["fingerprint"]}
    if decoded["token"]:
        return peer | {"token": decoded["token"], "cluster_uuid": decoded["cluster_uuid"]}
    return peer | {"password": root_password(decoded["address"])}


@COMMANDS.add("join-info", "Print the cluster's join information, without a token.", FORMAT)
def join_info(values: Values, daemon: BlockingClient) -> None:
    from cluster.membership.join import invitation

    information: JoinInformation = daemon.call({"method": "cluster.join-info"}, REQUEST_S)
    text = invitation.encode(information)
    present({**information, "invitation": text}, values, [text])


@COMMANDS.add(
    "token create",
    "Create a join token, and print join information that includes it.",
    NAME,
    number("uses", "Number of nodes that can join with the token (default: 1)", minimum=1),
    number("hours", "Hours until the token expires (default: 3)", minimum=1),
    DRY_RUN,
    FORMAT,
)
def create(values: Values, daemon: BlockingClient) -> int:
    if values.get("dry-run"):
        name, uses, hours = values["name"], values.get("uses", 1), values.get("hours", 3)
        step = f"Create the join token {name} (uses: {uses}, valid for {hours} h)."
        obstacle = f"The join token named {name} already exists." if _exists(daemon, name) else ""
        return show_plan({"steps": [step], "obstacle": obstacle}, values)
    token: NewJoinToken = daemon.call(
        {"method": "join-token.create", **pick(values, "name", "uses", "hours")}, REQUEST_S
    )
    present(token, values, [token["invitation"]])
    return 0


@COMMANDS.add("token list", "List the join tokens.", FORMAT)
def list_(values: Values, daemon: BlockingClient) -> None:
    show(daemon.call({"method": "join-token.list"}, REQUEST_S), style_of(values))


@COMMANDS.add("token revoke", "Revoke a join token.", NAME, DRY_RUN, FORMAT)
def revoke(values: Values, daemon: BlockingClient) -> int:
    name = values["name"]
    if values.get("dry-run"):
        obstacle = "" if _exists(daemon, name) else f"There is no join token named {name}."
        return show_plan({"steps": [f"Revoke the join token {name}."], "obstacle": obstacle}, values)
    daemon.call({"method": "join-token.revoke", "name": name}, REQUEST_S)
    return 0


def _exists(daemon: BlockingClient, name: str) -> bool:
    tokens: list[JoinTokenRow] = daemon.call({"method": "join-token.list"}, REQUEST_S)
    return any(token["name"] == name for token in tokens)
