"""TLS for ldap3, with the server's name checked by OpenSSL.

From Python 3.12 on, ldap3 falls back to a check of its own that rejects every certificate for an IP address.
"""

from __future__ import annotations

import ssl

import ldap3


class Tls(ldap3.Tls):  # type: ignore[misc]
    def wrap_socket(self, connection: ldap3.Connection, do_handshake: bool = False) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if self.validate == ssl.CERT_NONE:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        elif self.ca_certs_file or self.ca_certs_path or self.ca_certs_data:
            context.load_verify_locations(self.ca_certs_file, self.ca_certs_path, self.ca_certs_data)
        else:
            context.load_default_certs()
        connection.socket = context.wrap_socket(
            connection.socket, server_hostname=connection.server.host, do_handshake_on_connect=do_handshake
        )
