"""TLS contexts that reload the certificate without a restart, after a join or a renewal.

Each new connection checks whether the files have changed. If they are unusable, the loaded certificate stays in use.
"""

from __future__ import annotations

import logging
import os
from pathlib import Path
from typing import Any

from OpenSSL import SSL
from twisted.internet.interfaces import IOpenSSLServerConnectionCreator
from zope.interface import implementer

from cluster.errors import Unavailable
from cluster.model import PREVIOUS_CERTIFICATE, PREVIOUS_SERVER_NAME

logger = logging.getLogger(__name__)

# TLS 1.2 with forward secrecy and authenticated encryption; TLS 1.3 has nothing else.
CIPHERS = b"ECDHE+AESGCM:ECDHE+CHACHA20:!aNULL:!PSK"
OPTIONS = SSL.OP_NO_COMPRESSION | SSL.OP_CIPHER_SERVER_PREFERENCE | SSL.OP_NO_RENEGOTIATION | SSL.OP_NO_TICKET

Stamp = tuple[tuple[int, int, int], ...]  # the mtime, inode and size of each file


@implementer(IOpenSSLServerConnectionCreator)
class CertificateFiles:
    """Creates server-side TLS connections from the PEM files of a certificate chain and its key."""

    def __init__(self, certificate: Path, key: Path) -> None:
        self.certificate = certificate
        self.key = key
        self._stamp = self._stat()
        self._rejected: Stamp | None = None
        try:
            self._context = self._load()
        except (SSL.Error, OSError) as error:
            raise Unavailable(f"the certificate in {certificate} cannot be used: {_describe(error)}") from None

    def serverConnectionForTLS(self, protocol: object) -> SSL.Connection:  # noqa: N802  (Twisted's name)
        self._reload_if_changed()
        return SSL.Connection(self._context, None)

    def _reload_if_changed(self) -> None:
        """Unusable files are logged only once."""
        try:
            stamp = self._stat()
        except Unavailable:
            return  # missing or being replaced: keep the loaded certificate
        if stamp in (self._stamp, self._rejected):
            return
        try:
            context = self._load()
        except (SSL.Error, OSError) as error:
            self._rejected = stamp
            logger.warning("keeping the former certificate; %s cannot be used: %s", self.certificate, _describe(error))
            return
        self._context, self._stamp, self._rejected = context, stamp, None

    def _load(self) -> SSL.Context:
        context, file = _context(self.certificate, self.key), self.certificate.with_name(PREVIOUS_CERTIFICATE)
        try:
            previous = _context(file, file)
        except (SSL.Error, OSError):
            return context

        def select(connection: SSL.Connection) -> None:
            if connection.get_servername() == PREVIOUS_SERVER_NAME.encode():
                connection.set_context(previous)

        context.set_tlsext_servername_callback(select)
        return context

    def _stat(self) -> Stamp:
        try:
            stats = [os.stat(path) for path in (self.certificate, self.key)]
        except OSError as error:
            raise Unavailable(f"the certificate cannot be read: {error}") from None
        return tuple((status.st_mtime_ns, status.st_ino, status.st_size) for status in stats)


def _context(certificate: Path, key: Path) -> SSL.Context:
    context = SSL.Context(SSL.TLS_SERVER_METHOD)
    context.set_min_proto_version(SSL.TLS1_2_VERSION)
    context.set_options(OPTIONS)
    context.set_cipher_list(CIPHERS)
    context.set_session_cache_mode(SSL.SESS_CACHE_OFF)
    context.use_certificate_chain_file(str(certificate))
    context.use_privatekey_file(str(key))
    context.check_privatekey()  # fails if only one of the two files has been replaced so far
    context.set_alpn_select_callback(_choose_http11)
    return context


def _choose_http11(_connection: SSL.Connection, offered: list[bytes]) -> Any:
    return b"http/1.1" if b"http/1.1" in offered else SSL.NO_OVERLAPPING_PROTOCOLS


def _describe(error: Exception) -> str:
    """OpenSSL reports a list of (library, function, reason)."""
    if isinstance(error, SSL.Error) and error.args and isinstance(error.args[0], list):
        return "; ".join(str(part[-1]) for part in error.args[0]) or "OpenSSL gives no reason"
    return str(error)
