"""TLS for ldap3 with Quire's client context.

From Python 3.12 on, ldap3 falls back to a host name check of its own that rejects every certificate for an IP address.
"""

from __future__ import annotations

import ssl

import ldap3

from cluster.message import Message
from cluster.tls_client import certificate_problem

SET_CAPATH = Message("To trust a private CA or a self-signed certificate, set the realm's capath to its file.")


class Tls(ldap3.Tls):  # type: ignore[misc]
    """For one server. `problem` explains why the last handshake failed, because ldap3 discards that error."""

    def __init__(self, context: ssl.SSLContext) -> None:
        super().__init__()
        self._context, self.problem = context, ""

    def wrap_socket(self, connection: ldap3.Connection, do_handshake: bool = False) -> None:
        host, self.problem = connection.server.host, ""
        try:
            connection.socket = self._context.wrap_socket(
                connection.socket, server_hostname=host, do_handshake_on_connect=do_handshake
            )
        except OSError as error:
            self.problem = certificate_problem(error, host, SET_CAPATH) or Message(
                "The TLS handshake with {host} failed. Check the port, and that the server supports {version}.",
                host=host,
                version=self._context.minimum_version.name.replace("v", " ").replace("_", "."),
            )
            raise
