"""Handlers that order, renew and revoke this node's ACME certificate."""

from __future__ import annotations

import time
from dataclasses import dataclass

from cluster.control.acme_requests import OrderCertificate, RenewAcmeCertificate, RevokeCertificate
from cluster.control.host_requests import Certificate
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.acme.certificates import AcmeCertificates, renewal_time_s
from cluster.node.dispatch import handles


@dataclass(frozen=True)
class AcmeHandlers:
    node: str
    certificates: AcmeCertificates
    rights: Rights

    @handles(OrderCertificate, require.active_user)
    async def order(self, request: OrderCertificate) -> str:
        self._demand(request.user)
        if self.certificates.installed() and not request.force:
            raise Conflict(f"{self.node} already has a custom certificate. Set force to replace it.")
        return self.certificates.order("acmenewcert", request.user)

    @handles(RenewAcmeCertificate, require.active_user)
    async def renew(self, request: RenewAcmeCertificate) -> str:
        self._demand(request.user)
        if time.time() < renewal_time_s(self._installed()) and not request.force:
            raise Conflict("The certificate is not due for renewal. Set force to renew it now.")
        return self.certificates.order("acmerenew", request.user)

    @handles(RevokeCertificate, require.active_user)
    async def revoke(self, request: RevokeCertificate) -> str:
        self._demand(request.user)
        return self.certificates.revoke(self._installed(), request.user)

    def _demand(self, user: str) -> None:
        self.rights.demand(user, f"/nodes/{self.node}", "Sys.Modify")

    def _installed(self) -> Certificate:
        if (found := self.certificates.installed()) is None:
            raise Conflict(Message("{name} has no custom certificate.", name=self.node))
        return found
