"""Asks a directory server whether a password is right, by binding as the user. For a thread: it waits, within bounds.

An LDAP realm finds the user's entry first (with the realm's own bind, if it has one); an Active Directory realm binds
as `name@domain`. Servers are tried in turn until one says yes or no. Over TLS a server's certificate and name are
checked, unless the realm says `verify 0`. What a realm's settings are called is `cluster/access/domains.py`.
"""

from __future__ import annotations

import logging
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cluster.errors import Unavailable
from cluster.formats.text import read_text
from cluster.message import Message

if TYPE_CHECKING:
    import ldap3

TIMEOUT_S = 5
SHARED = "/etc/pve/"  # what lies there all nodes have; it is read from the store, not through the mount
MODES = ("ldap", "ldaps", "ldap+starttls")
SILENT = Message("No directory server of this realm is available. Try again later, or ask an administrator.")

log = logging.getLogger(__name__)

Settings = Mapping[str, str]


def authorities_path(settings: Settings) -> str:
    """Where in the tree the certificates lie that the realm trusts; empty when they are the host's own files."""
    path = settings.get("capath", "")
    return path.removeprefix(SHARED) if path.startswith(SHARED) else ""


def secret_path(realm: str) -> str:
    """Where the realm's own bind password lies in the tree."""
    return f"priv/realm/{realm}.pw"


def is_right(
    settings: Settings, kind: str, secret: bytes, name: str, password: str, authorities: bytes | None = None
) -> bool:
    """`authorities` is the content of `authorities_path`. An empty password would bind as nobody, and be right for
    everybody: the caller has refused it. Raises Unavailable when no server says yes or no."""
    from ldap3.core.exceptions import LDAPException  # ldap3 is loaded where a realm needs it

    for server in servers(settings, authorities):
        try:
            return _is_right(server, settings, kind, secret, name, password)
        except LDAPException as error:
            log.warning("A directory server was of no use. %s: %s", server.host, why(error))
    raise Unavailable(SILENT)


def _is_right(server: ldap3.Server, settings: Settings, kind: str, secret: bytes, name: str, password: str) -> bool:
    """Of all answers to a bind, one alone is about the password. Raises LDAPException."""
    from ldap3.core.exceptions import LDAPInvalidCredentialsResult

    who = principal(name, settings["domain"]) if kind == "ad" else _entry(server, settings, secret, name)
    if who is None:
        return False
    try:
        with bound(server, settings, who, password):
            return True
    except LDAPInvalidCredentialsResult:
        return False


def principal(name: str, domain: str) -> str:
    """What an Active Directory knows somebody by; a name that is an address says its domain itself."""
    return name if "@" in name else f"{name}@{domain}"


def why(error: Exception) -> str:
    """The kind of error alone, for its text may hold what was sent; a certificate's fault is told."""
    if "CERTIFICATE_VERIFY_FAILED" in str(error) or "certificate" in str(error):
        return "its certificate is not one the realm trusts for this name; see `capath` and `verify`"
    code = getattr(error, "result", None)
    return f"it answered {code} ({getattr(error, 'description', '')})" if code else type(error).__name__


@contextmanager
def bound(
    server: ldap3.Server, settings: Settings, who: str | None, password: str | None
) -> Iterator[ldap3.Connection]:
    """A connection as `who`, or as nobody. Raises LDAPException for all that is no success.

    A referral is never followed: it would take name and password to whatever host it names, in the clear perhaps."""
    import ldap3
    from ldap3.core.exceptions import LDAPBindError, LDAPStartTLSError

    connection = ldap3.Connection(
        server, who, password, receive_timeout=TIMEOUT_S, read_only=True, auto_referrals=False, raise_exceptions=True
    )
    try:
        connection.open(read_server_info=False)
        if _mode(settings) == "ldap+starttls" and not connection.start_tls(read_server_info=False):
            raise LDAPStartTLSError("it does not begin TLS")
        if not connection.bind(read_server_info=False):
            raise LDAPBindError("it refers to another server")
        yield connection
    finally:
        connection.strategy.close()  # and not unbind(), which speaks: to a server that may have hung up


@contextmanager
def reading(server: ldap3.Server, settings: Settings, secret: bytes) -> Iterator[ldap3.Connection]:
    """A connection by the realm's own name and password, if it has one. Raises LDAPException."""
    from ldap3.core.exceptions import LDAPBindError, LDAPInvalidCredentialsResult

    who = settings.get("bind_dn") or None
    try:
        with bound(server, settings, who, read_text(secret).text.strip() if who else None) as connection:
            yield connection
    except LDAPInvalidCredentialsResult:
        raise LDAPBindError("the realm's own name or password is refused") from None


def servers(settings: Settings, authorities: bytes | None) -> list[ldap3.Server]:
    """In the order they are to be asked. Raises Unavailable when the certificates they are to be known by are gone."""
    import ldap3
    from ldap3.core.exceptions import LDAPException

    from cluster.node.access.ldap_tls import Tls

    mode = _mode(settings)
    port = int(settings.get("port") or (636 if mode == "ldaps" else 389))
    try:
        tls = Tls(**_trust(settings, authorities)) if mode != "ldap" else None
    except (LDAPException, UnicodeDecodeError):
        log.warning("The certificates that the realm of %s trusts are not there.", settings.get("server1"))
        raise Unavailable(SILENT) from None
    hosts = [settings[key] for key in ("server1", "server2") if settings.get(key)]
    return [
        ldap3.Server(host, port, use_ssl=mode == "ldaps", tls=tls, connect_timeout=TIMEOUT_S, get_info=ldap3.NONE)
        for host in hosts
    ]


def _trust(settings: Settings, authorities: bytes | None) -> dict[str, Any]:
    """What of a certificate is checked, and by which authorities. Raises LDAPException, UnicodeDecodeError."""
    from ldap3.core.exceptions import LDAPSSLConfigurationError

    if settings.get("verify") == "0":
        return {"validate": ssl.CERT_NONE}
    path = settings.get("capath", "")
    if authorities_path(settings):
        if not authorities:
            raise LDAPSSLConfigurationError("there is no such file in the configuration")
        return {"validate": ssl.CERT_REQUIRED, "ca_certs_data": authorities.decode("ascii")}
    return {"validate": ssl.CERT_REQUIRED, "ca_certs_path" if Path(path).is_dir() else "ca_certs_file": path or None}


def _mode(settings: Settings) -> str:
    mode = settings.get("mode", "").lower() or ("ldaps" if settings.get("secure", "0") != "0" else "ldap")
    return mode if mode in MODES else "ldaps"


def _entry(server: ldap3.Server, settings: Settings, secret: bytes, name: str) -> str | None:
    """The distinguished name of the one entry of that name; None when there is none, or more than one."""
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
            raise LDAPReferralError("it has nothing below base_dn")
        entries = [one for one in found.response or () if one.get("type") == "searchResEntry"]
        return str(entries[0]["dn"]) if len(entries) == 1 else None
