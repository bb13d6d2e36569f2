"""Requests that give a node's web port a certificate of somebody's own, or take it away."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.host_requests import CustomCertificateRemove, CustomCertificateSet
from cluster.control.request import Request
from cluster.errors import Conflict, InvalidInput
from cluster.node.certificates import custom
from cluster.node.certificates.listing import certificate_row
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def put(request: CustomCertificateSet) -> Any:
        path, key_path = custom.certificate_paths(request.node)
        tree, driver = node.local_store.tree, node.local_store.driver
        kept = tree.read(key_path)
        if request.key is None and kept is None:
            raise InvalidInput("This certificate cannot be served: its key is missing.", fields={"key": "is required"})
        certificates = custom.blocks(request.certificates.encode(), b"CERTIFICATE")
        key = kept if request.key is None else custom.blocks(request.key.reveal().encode(), b"PRIVATE KEY")
        custom.check(certificates, key or b"", datetime.now(UTC))
        if tree.read(path) is not None and not request.force:
            raise Conflict(f"{request.node} has a certificate of its own already; with force it is replaced.")
        await driver.propose(writes({path: certificates, key_path: key or b""}), user=request.user, door="api")
        return certificate_row(path.rpartition("/")[2], certificates)

    async def remove(request: CustomCertificateRemove) -> None:
        gone = [Remove(path, missing_ok=True) for path in custom.certificate_paths(request.node)]
        await node.local_store.driver.propose(gone, user=request.user, door="api")

    return {CustomCertificateSet: put, CustomCertificateRemove: remove}
