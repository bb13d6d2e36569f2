"""Handlers and permission checks for TLS certificates."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from datetime import UTC, datetime

from cluster.control.host_requests import Certificate, CustomCertificateRemove, CustomCertificateSet, NodeCertificates
from cluster.control.session_requests import ClusterMark, Mark, TlsFiles, WebFiles
from cluster.errors import Conflict, InvalidInput, Unauthenticated, Unavailable
from cluster.node.access import require
from cluster.node.access.keys import TICKET_KEY
from cluster.node.certificates import custom, first_start
from cluster.node.certificates.listing import certificate_row, list_certificates
from cluster.node.certificates.served import ServedCertificate
from cluster.node.dispatch import handles
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove

MARK_DIGITS = 16
NO_KEYS = "The configuration store has no keys yet. Try again in a moment."


@dataclass(frozen=True)
class CertificateHandlers:
    node: str
    store: LocalStore
    served: ServedCertificate

    @handles(NodeCertificates, require.no_user)
    async def list_all(self, request: NodeCertificates) -> list[Certificate]:
        return list_certificates(self.store.tree, self.node)

    @handles(CustomCertificateSet, require.on_node("Sys.Modify"))
    async def set_custom(self, request: CustomCertificateSet) -> Certificate:
        path, key_path = custom.certificate_paths(request.node)
        tree = self.store.tree
        key = custom.blocks(request.key.reveal().encode(), b"PRIVATE KEY") if request.key is not None else None
        if key is None and (key := tree.read(key_path)) is None:
            raise InvalidInput("The certificate's private key is missing.", fields={"key": "is required"})
        certificates = custom.blocks(request.certificates.encode(), b"CERTIFICATE")
        custom.check(certificates, key, datetime.now(UTC))
        if tree.read(path) is not None and not request.force:
            raise Conflict(f"{request.node} already has a custom certificate. Set force to replace it.")
        await self.store.driver.propose(writes({path: certificates, key_path: key}), user=request.user, door="api")
        return certificate_row(path, certificates)

    @handles(CustomCertificateRemove, require.on_node("Sys.Modify"))
    async def remove_custom(self, request: CustomCertificateRemove) -> None:
        operations = [Remove(path, missing_ok=True) for path in custom.certificate_paths(request.node)]
        await self.store.driver.propose(operations, user=request.user, door="api")

    @handles(ClusterMark, require.no_user)
    async def cluster_mark(self, request: ClusterMark) -> Mark:
        if (authority := self.store.tree.read(first_start.AUTHORITY)) is None:
            raise Unavailable(NO_KEYS)
        return {"mark": hashlib.sha256(authority).hexdigest()[:MARK_DIGITS]}

    @handles(WebFiles, require.no_user)
    async def tls_files(self, request: WebFiles) -> TlsFiles:
        if self.store.tree.read(TICKET_KEY) is None:
            raise Unauthenticated(NO_KEYS)
        return {"certificate": str(self.served.certificate), "key": str(self.served.key), "secret_key": ""}
