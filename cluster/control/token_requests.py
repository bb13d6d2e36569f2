"""Requests that manage join tokens, and those that a joining node authenticates with one."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.membership_requests import AddedNode, JoinInformation
from cluster.control.request import Request
from cluster.secret import Secret


class NewJoinToken(TypedDict):
    """A new join token. `invitation` is the join string, which contains the token and cannot be retrieved again."""

    name: str
    uses: int
    expires_s: int
    invitation: str
    command: str
    address: str
    fingerprint: str


class TokenCreate(Request[NewJoinToken], tag="join-token.create"):
    name: str
    uses: int = 1
    hours: float = 3
    user: str = "root@pam"


class JoinTokenRow(TypedDict):
    name: str
    state: str  # good, used-up, expired or revoked
    uses: int
    used_by: list[str]
    made_s: int
    expires_s: int
    user: str


class TokenRows(Request[list[JoinTokenRow]], tag="join-token.list"):
    """Newest first."""


class TokenRevoke(Request[None], tag="join-token.revoke"):
    name: str
    user: str = "root@pam"


class TokenAccepted(TypedDict):
    apiversion: int
    information: JoinInformation


class TokenOpen(Request[TokenAccepted], tag="join-token.open"):
    """Returns the join information. Does not count as a use of the token."""

    token: Secret
    cluster: str
    time: int


class TokenAdd(Request[AddedNode], tag="join-token.add"):
    """Like AddNode, authenticated by a join token."""

    token: Secret
    cluster: str
    time: int
    node: str
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    force: bool = False
    new_node_ip: str | None = None
    apiversion: int = 0


class TokenRetire(Request[None], tag="join-token.retire"):
    """Like RetireNode, authenticated by a join token that was created for this replacement."""

    token: Secret
    cluster: str
    time: int
    node: str
    address: str
    links: dict[int, str] = {}
    dry_run: bool = False
