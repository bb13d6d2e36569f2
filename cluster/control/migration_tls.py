"""TLS between the processes that copy guest data, with the certificates of the migration CA."""

from __future__ import annotations

import ssl

import msgspec

from cluster.process.descriptors import memory_file


class Credentials(msgspec.Struct, frozen=True):
    """In PEM format. The certificate is valid for one name, as a server and as a client."""

    authority: str
    certificate: str
    key: str

    def __repr__(self) -> str:
        return "Credentials(***)"

    def server_context(self) -> ssl.SSLContext:
        """Accepts every certificate of the CA. Check the client's name with `peer_names`."""
        context = self._context(ssl.PROTOCOL_TLS_SERVER)
        context.num_tickets = 0  # unread tickets would make a client that only sends reset the connection at its end
        return context

    def client_context(self) -> ssl.SSLContext:
        """Pass the other node's name as `server_hostname`."""
        return self._context(ssl.PROTOCOL_TLS_CLIENT)

    def _context(self, protocol: int) -> ssl.SSLContext:
        context = ssl.SSLContext(protocol)
        context.minimum_version, context.verify_mode = ssl.TLSVersion.TLSv1_3, ssl.CERT_REQUIRED
        context.load_verify_locations(cadata=self.authority)
        with open(memory_file("credentials"), "w", encoding="ascii") as file:  # `ssl` reads keys only from files
            file.write(self.certificate + self.key)
            file.flush()
            context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
        return context


def peer_names(connection: ssl.SSLSocket | ssl.SSLObject) -> list[str]:
    """The names in the verified certificate of the other end."""
    entries = (connection.getpeercert() or {}).get("subjectAltName", ())
    return [str(entry[1]) for entry in entries if entry[0] == "DNS"]
