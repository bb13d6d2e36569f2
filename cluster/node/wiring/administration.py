"""Constructs the services for updates, shells, ACME and the acceptance test, and Ceph's loader."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from cluster.node.acceptance.records import Records
from cluster.node.acme.certificates import AcmeCertificates
from cluster.node.ceph.loader import CephLoader
from cluster.node.options import Options
from cluster.node.shell.sessions import Shells
from cluster.node.updates.assembly import Updates
from cluster.node.updates.ceph import CephUpdate
from cluster.node.wiring.membership import MembershipServices

if TYPE_CHECKING:
    from cluster.node.ceph.assembly import Ceph
    from cluster.node.ceph.integration import CephIntegration
    from cluster.node.ceph.operations.service import CephOperations
    from cluster.node.ceph.subsystem import CephSubsystem


class AdministrationServices(MembershipServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        options, store, rights = self.options, self.local_store, self.access.rights
        self.ceph_loader = CephLoader(options, store, self._prepare_ceph)
        self.availability.report.storage_checks.append(self.ceph_loader.stranded)
        self.updates = Updates(
            options=options,
            ceph=CephUpdate(self.ceph_loader, self.system),
            system=self.system,
            store=store,
            state=self.publisher.current,
            guests=self.guests,
            storages=self.storages,
            tasks=self.tasks,
            rights=rights,
            open_line=self.peer_lines.open,
            is_shutting_down=self.shutdown.has_begun,
        )
        self.shells = Shells(options, rights, self.cluster_log)
        self.acme = AcmeCertificates(options.name, store, self.tasks)
        self.acceptance = Records(options.name, store, self.publisher.current, self.tasks)

    @property
    def ceph(self) -> Ceph:
        return self.ceph_loader.load_now().ceph

    @property
    def ceph_operations(self) -> CephOperations:
        return self.ceph_loader.load_now().operations

    @property
    def ceph_integration(self) -> CephIntegration:
        return self.ceph_loader.load_now().integration

    def _prepare_ceph(self) -> Callable[[], CephSubsystem]:
        from cluster.node.wiring.ceph import prepare

        return prepare(self, self.system)
