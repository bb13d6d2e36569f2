"""Requests about sessions and second factors; `access_requests.py`, whose manner holds here too, names them as well."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret

# --- sessions -----------------------------------------------------------------------------------------------------


class SessionList(Request, tag="access.sessions"):
    """→ [{id, user, started, address, node, issued, current: 0 or 1}] of `userid` (default: who asks), newest first.
    `ticket` is the asker's, to tell which is the current one."""

    user: str
    userid: str | None = None
    ticket: Secret = Secret()


class SessionEnd(Request, tag="access.session-end"):
    """→ null. Its ticket is refused on every node as soon as the change is there."""

    user: str
    id: str


class SessionEndAll(Request, tag="access.session-end-all"):
    """→ null. Every ticket of `userid` (default: who asks) is refused from now on; API tokens are not touched. A
    browser's session confirms it with the asker's own password."""

    user: str
    userid: str | None = None
    confirmation_password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class SignOut(Request, tag="access.sign-out"):
    """→ null. This ticket is refused from now on."""

    ticket: Secret


# --- second factors -----------------------------------------------------------------------------------------------


class FactorsList(Request, tag="access.tfa"):
    """→ [{userid, entries: [{id, type, description, created, enable}], totp-locked?, tfa-locked-until?}]"""

    user: str


class FactorsOf(Request, tag="access.tfa-of"):
    """→ [{id, type, description, created, enable}]"""

    user: str
    userid: str


class FactorAdd(Request, tag="access.tfa-add"):
    """→ {id, recovery?: [code], challenge?}. `password` is the asker's, needed unless root@pam asks by a program.

    totp: `totp` is the otpauth address, `value` a code it shows. recovery: the codes are shown this once. webauthn:
    first without `challenge`, which answers with one for the browser and its `proof`; then with the proof as the
    challenge, `value` being the browser's answer. `origin` is the page's site, https://host:port."""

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


class FactorChange(Request, tag="access.tfa-change"):
    """→ null."""

    user: str
    userid: str
    id: str
    description: str | None = None
    enable: bool | None = None
    password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class FactorRemove(Request, tag="access.tfa-remove"):
    """→ null."""

    user: str
    userid: str
    id: str
    password: Secret | None = None
    address: str = ""
    in_browser: bool = False


class FactorsUnlock(Request, tag="access.tfa-unlock"):
    """→ 1 if the user's second factors were locked, else 0."""

    user: str
    userid: str


class ClusterMark(Request, tag="cluster.mark"):
    """→ {mark: 16 hexadecimal digits} of the authority whose cluster signs tickets here: another one after a join."""


class Login(Request, tag="access.login"):
    """Check a password (or, as PVE allows, a valid ticket given as password) and issue a ticket.
    → {username, ticket, CSRFPreventionToken, cap, clustername?}, or with a second factor to be given {username, ticket,
    CSRFPreventionToken, NeedTFA: 1}: half a ticket, to come back as `ticket` with `kind:code` as the password. `origin`
    is the site that is signed in to, https://host:port: security keys work at the one they were registered at.
    With `verify` nothing is issued and no session begins: → {username, cap}; who has a second factor proves it by a
    ticket. Raises Unauthenticated, one sentence for every cause; SecondFactorMissing where one is due and cannot be
    given."""

    username: str
    password: Secret
    address: str = ""
    ticket: Secret = Secret()
    verify: bool = False
    origin: str = ""


class CheckTicket(Request, tag="access.check-ticket"):
    """→ {username, issued_s}. Raises Unauthenticated."""

    ticket: Secret


class CheckCsrf(Request, tag="access.check-csrf"):
    """→ null. Raises Unauthenticated."""

    token: Secret
    username: str


class RenewAfterJoin(Request, tag="access.renew-after-join"):
    """For the browser session that started this node's join: the ticket of the node's former, stand-alone life
    → a ticket of the cluster's, for the same user, once the join succeeded and for ten minutes after.
    Same result as Login."""

    ticket: Secret


class WebFiles(Request, tag="web.files"):
    """What the web process needs from the daemon. → {certificate: path, key: path, secret_key: str}"""


class RootSession(Request, tag="access.root-session"):
    """→ {file, address, port, fingerprint}: where this node's site is, and a file that only root can read, with a
    ticket of root@pam and its anti-forgery token: {ticket, CSRFPreventionToken}. Who reads it removes it."""

    user: str = "root@pam"
