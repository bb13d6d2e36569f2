"""Requests about sign-in, sessions and second factors. The conventions of `access_requests.py` apply."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.access_requests import FactorLocks, Flag, Identity
from cluster.control.request import Request
from cluster.secret import Secret


class TicketRow(Identity, total=False):
    """The sign-in result. No ticket is returned if the request only verifies privileges."""

    ticket: str
    CSRFPreventionToken: str
    cap: dict[str, dict[str, Flag]]
    NeedTFA: Literal[1]
    clustername: str


class ValidTicket(Identity):
    issued_s: int


class SessionRow(TypedDict):
    id: str
    user: str
    started: int
    address: str
    node: str
    issued: int
    current: Flag


class FactorRow(TypedDict):
    id: str
    type: str
    description: str
    created: int
    enable: bool


class FactorsRow(FactorLocks):
    userid: str
    entries: list[FactorRow]


class FactorMade(TypedDict, total=False):
    id: str
    recovery: list[str]
    challenge: str


class Mark(TypedDict):
    mark: str


class TlsFiles(TypedDict):
    certificate: str
    key: str
    secret_key: str


class RootSessionFile(TypedDict):
    file: str  # only root can read it: JSON with a ticket and a CSRF token. The reader deletes it.
    address: str
    port: int
    fingerprint: str


class SessionList(Request[list[SessionRow]], tag="access.sessions"):
    """Newest first. `ticket` is the caller's, and identifies the current session."""

    user: str
    userid: str | None = None
    ticket: Secret = Secret()


class SessionEnd(Request[None], tag="access.session-end"):
    user: str
    id: str


class SessionEndAll(Request[None], tag="access.session-end-all"):
    """Revokes every ticket of `userid` (default: the caller). API tokens are not affected."""

    user: str
    userid: str | None = None
    confirmation_password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class SignOut(Request[None], tag="access.sign-out"):
    ticket: Secret


class FactorsList(Request[list[FactorsRow]], tag="access.tfa"):
    user: str


class FactorsOf(Request[list[FactorRow]], tag="access.tfa-of"):
    user: str
    userid: str


class FactorAdd(Request[FactorMade], tag="access.tfa-add"):
    """For TOTP, `totp` is the otpauth URI and `value` a current code. WebAuthn takes two requests: the first returns a
    challenge with a `proof`; the second passes that proof as `challenge`, and the browser's response as `value`."""

    user: str
    userid: str
    type: str
    description: str = ""
    totp: Secret | None = None
    value: Secret | None = None
    challenge: Secret | None = None
    origin: str = ""
    password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class FactorChange(Request[None], tag="access.tfa-change"):
    user: str
    userid: str
    id: str
    description: str | None = None
    enable: bool | None = None
    password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class FactorRemove(Request[None], tag="access.tfa-remove"):
    user: str
    userid: str
    id: str
    password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class FactorsUnlock(Request[Flag], tag="access.tfa-unlock"):
    """Returns 1 if the user's second factors were locked."""

    user: str
    userid: str


class ClusterMark(Request[Mark], tag="cluster.mark"):
    """Identifies the cluster whose keys sign this node's tickets. It changes when the node joins a cluster."""


class Login(Request[TicketRow], tag="access.login"):
    """Issues a ticket for a password or a valid ticket. A response with `NeedTFA` has a partial ticket: send it back as
    `ticket`, with `kind:code` as the password. `origin` (https://host:port) selects the security keys. `verify` only
    checks the credentials; a user with a second factor must then pass a ticket."""

    username: str
    password: Secret
    address: str = ""
    ticket: Secret = Secret()
    verify: bool = False
    origin: str = ""


class CheckTicket(Request[ValidTicket], tag="access.check-ticket"):
    ticket: Secret


class CheckCsrf(Request[None], tag="access.check-csrf"):
    token: Secret
    username: str


class RenewAfterJoin(Request[TicketRow], tag="access.renew-after-join"):
    """Exchanges a ticket from before this node joined for one of the cluster, up to ten minutes after the join."""

    ticket: Secret


class WebFiles(Request[TlsFiles], tag="web.files"):
    """The files that the web process needs to serve TLS."""


class RootSession(Request[RootSessionFile], tag="access.root-session"):
    user: str = "root@pam"
