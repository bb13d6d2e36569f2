"""Checks a password by binding to a directory server as the user. It blocks, so run it in a thread.

An LDAP realm first searches for the user's entry; an Active Directory realm binds as `name@domain`. Servers are tried
in order. TLS certificates and host names are verified unless the realm has `verify 0`.
"""

from __future__ import annotations

import logging
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from cluster.access.domains import ldap_hosts, ldap_mode, ldap_port, requires_tls_1_3
from cluster.errors import Unavailable
from cluster.formats.text import read_text
from cluster.message import Message, joined
from cluster.tls_client import OLDEST, client_context

if TYPE_CHECKING:
    import ldap3

TIMEOUT_S = 5
SHARED = "/etc/pve/"  # such paths are read from the store, not through the mount
UNAVAILABLE = Message("No directory server of this realm is available. Try again later, or ask an administrator.")

log = logging.getLogger(__name__)

Settings = Mapping[str, str]


def authorities_path(settings: Settings) -> str:
    """The store path of the realm's CA certificates; empty if they are files on the host."""
    path = settings.get("capath", "")
    return path.removeprefix(SHARED) if path.startswith(SHARED) else ""


def secret_path(realm: str) -> str:
    """The store path of the realm's bind password."""
    return f"priv/realm/{realm}.pw"


def is_right(
    settings: Settings, kind: str, secret: bytes, name: str, password: str, authorities: bytes | None = None
) -> bool:
    """The caller must refuse an empty password, which would bind anonymously and succeed. Raises Unavailable."""
    from ldap3.core.exceptions import LDAPException  # ldap3 is loaded where a realm needs it

    for server in servers(settings, authorities):
        try:
            return _is_right(server, settings, kind, secret, name, password)
        except LDAPException as error:
            log.warning("Directory server %s failed: %s", server.host, why(server, error))
    raise Unavailable(UNAVAILABLE)


def _is_right(server: ldap3.Server, settings: Settings, kind: str, secret: bytes, name: str, password: str) -> bool:
    """Only `invalid credentials` means a wrong password. Other failures raise LDAPException."""
    from ldap3.core.exceptions import LDAPInvalidCredentialsResult

    who = principal(name, settings["domain"]) if kind == "ad" else _entry(server, settings, secret, name)
    if who is None:
        return False
    try:
        with bound(server, settings, who, password):
            return True
    except LDAPInvalidCredentialsResult:
        return False


def check_connection(settings: Settings, secret: bytes, authorities: bytes | None) -> None:
    """Raises Unavailable unless a server accepts the realm's bind DN, or an anonymous bind if it has none."""
    from ldap3.core.exceptions import LDAPException

    failures, tls_problems = [], []
    for server in servers(settings, authorities):
        try:
            with reading(server, settings, secret):
                return
        except LDAPException as error:
            failures.append(f"{server.host}: {why(server, error)}")
            tls_problems.append(tls_problem(server))
    if tls_problems and all(tls_problems):
        raise Unavailable(joined(tls_problems))
    raise Unavailable(
        Message(
            "The connection check failed ({reason}). Check the server, the bind DN and its password.",
            reason="; ".join(failures),
        )
    )


def principal(name: str, domain: str) -> str:
    return name if "@" in name else f"{name}@{domain}"


def tls_problem(server: ldap3.Server) -> str:
    """Why the last TLS handshake with the server failed; empty if it did not."""
    return str(server.tls.problem) if server.tls else ""


def why(server: ldap3.Server, error: Exception) -> str:
    """Omits the error's text, which may contain the credentials."""
    if problem := tls_problem(server):
        return problem
    code = getattr(error, "result", None)
    return f"result {code} ({getattr(error, 'description', '')})" if code else type(error).__name__


@contextmanager
def bound(
    server: ldap3.Server, settings: Settings, who: str | None, password: str | None
) -> Iterator[ldap3.Connection]:
    """Binds as `who`, or anonymously. Referrals are never followed: they would send the password to any host."""
    import ldap3
    from ldap3.core.exceptions import LDAPBindError, LDAPStartTLSError

    connection = ldap3.Connection(
        server,
        who,
        password,
        receive_timeout=TIMEOUT_S,
        read_only=True,
        auto_referrals=False,
        raise_exceptions=True,
        check_names=False,  # ldap3 refuses DNs that servers accept, such as those with spaces after commas
    )
    try:
        connection.open(read_server_info=False)
        if ldap_mode(settings) == "ldap+starttls" and not connection.start_tls(read_server_info=False):
            raise LDAPStartTLSError("StartTLS failed")
        if not connection.bind(read_server_info=False):
            raise LDAPBindError("the server returned a referral")
        yield connection
    finally:
        connection.strategy.close()  # unbind() would write to a connection that may be closed


@contextmanager
def reading(server: ldap3.Server, settings: Settings, secret: bytes) -> Iterator[ldap3.Connection]:
    """Binds with the realm's bind DN, if it has one. Raises LDAPException."""
    from ldap3.core.exceptions import LDAPBindError, LDAPInvalidCredentialsResult

    who = settings.get("bind_dn") or None
    try:
        with bound(server, settings, who, read_text(secret).text.strip() if who else None) as connection:
            yield connection
    except LDAPInvalidCredentialsResult:
        raise LDAPBindError("the bind DN or its password was rejected") from None


def servers(settings: Settings, authorities: bytes | None) -> list[ldap3.Server]:
    """Raises Unavailable if the CA certificates are missing."""
    import ldap3

    from cluster.node.access.ldap_tls import Tls

    mode, port = ldap_mode(settings), int(ldap_port(settings))
    try:
        context = _context(settings, authorities) if mode != "ldap" else None
    except (OSError, ValueError):
        log.warning("The CA certificates for directory server %s cannot be read.", settings.get("server1"))
        raise Unavailable(UNAVAILABLE) from None
    options = {"use_ssl": mode == "ldaps", "connect_timeout": TIMEOUT_S, "get_info": ldap3.NONE}
    return [ldap3.Server(host, port, tls=context and Tls(context), **options) for host in ldap_hosts(settings)]


def _context(settings: Settings, authorities: bytes | None) -> ssl.SSLContext:
    """Raises OSError or ValueError if the CA certificates cannot be loaded."""
    oldest = ssl.TLSVersion.TLSv1_3 if requires_tls_1_3(settings) else OLDEST
    if settings.get("verify") == "0":
        return client_context(verify=False, oldest=oldest)
    if authorities_path(settings):
        return client_context(authorities=(authorities or b"").decode("ascii"), oldest=oldest)
    path = settings.get("capath")
    return client_context(authorities=Path(path) if path else None, oldest=oldest)


def _entry(server: ldap3.Server, settings: Settings, secret: bytes, name: str) -> str | None:
    """The user's DN; None unless exactly one entry matches."""
    from ldap3.core.exceptions import LDAPReferralError, LDAPSizeLimitExceededResult
    from ldap3.utils.conv import escape_filter_chars

    with reading(server, settings, secret) as found:
        own = f"({settings['user_attr']}={escape_filter_chars(name)})"
        more = settings.get("filter", "")
        wanted = f"(&{own}{more if more.startswith('(') else f'({more})'})" if more else own
        try:
            found.search(settings["base_dn"], wanted, attributes=[], size_limit=2, time_limit=TIMEOUT_S)
        except LDAPSizeLimitExceededResult:
            return None
        if found.result["result"] != 0:
            raise LDAPReferralError("the search below base_dn failed")
        entries = [one for one in found.response or () if one.get("type") == "searchResEntry"]
        return str(entries[0]["dn"]) if len(entries) == 1 else None
