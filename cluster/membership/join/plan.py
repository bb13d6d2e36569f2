"""Validates the parameters of a join."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.corosync import names
from cluster.errors import InvalidInput
from cluster.membership.host import Host
from cluster.membership.join.tokens import TOKEN
from cluster.message import Message
from cluster.model import Link
from cluster.secret import Secret

PEER_USER = "root@pam"
PASSWORD_LENGTH_MAX = 128
NO_TOKEN = Secret()
PASSWORD_REQUIRED = Message(
    "The password of root@pam on the peer is needed (at most {limit} characters).", limit=PASSWORD_LENGTH_MAX
)


@dataclass(frozen=True, slots=True)
class JoinPlan:
    """Without `links`, they are chosen once the cluster's links are known."""

    hostname: str
    fingerprint: str
    password: Secret
    links: tuple[Link, ...] = ()
    node_id: int | None = None
    votes: int | None = None
    force: bool = False
    token: Secret = NO_TOKEN
    cluster_uuid: str = ""
    brings: bool = False  # import this node's configuration
    witness: bool = False
    replaces: bool = False  # take the place of the dead node of the same name


def plan_join(
    host: Host,
    hostname: str,
    fingerprint: str,
    password: Secret,
    links: Mapping[int, str] | None = None,
    nodeid: int | None = None,
    votes: int | None = None,
    force: bool = False,
    token: Secret = NO_TOKEN,
    cluster_uuid: str = "",
    brings: bool = False,
    witness: bool = False,
    replaces: bool = False,
) -> JoinPlan:
    """A join token replaces the password. Raises InvalidInput."""
    loopback = host.engine_name != "corosync"
    address = names.link_address(hostname, "hostname", allow_loopback=loopback)
    if token and not TOKEN.fullmatch(token.reveal()):
        raise InvalidInput(Message("This is not a join token."), fields={"token": Message("This is not a join token.")})
    if replaces and (brings or witness or nodeid is not None):
        raise InvalidInput(Message("A replacement keeps the old node's role and guests, and gets a new node ID."))
    if token:
        password = Secret()
    elif not password or len(password.reveal()) > PASSWORD_LENGTH_MAX or "\0" in password.reveal():
        raise InvalidInput(PASSWORD_REQUIRED, fields={"password": PASSWORD_REQUIRED})
    return JoinPlan(
        address,
        names.fingerprint(fingerprint),
        password,
        names.links(links or {}, allow_loopback=loopback),
        None if nodeid is None else names.node_id(nodeid),
        None if votes is None else names.votes(votes),
        force,
        token,
        cluster_uuid,
        brings,
        witness,
        replaces,
    )
