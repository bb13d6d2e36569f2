"""Handlers for requests that only apply to containers. Those for both kinds of guest are in `node/guests/`."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import container_requests as requests
from cluster.control.guest_requests import GuestCreated
from cluster.control.storage_requests import CATALOG_PREFIX
from cluster.errors import Conflict, InvalidInput
from cluster.guests import container
from cluster.hypervisor.containers.base import ContainerHost, Seed
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.containers.provisioning import ContainerProvisioning
from cluster.node.dispatch import handles
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.activation import AddHaResource
from cluster.node.guests.runtime.password_hash import hashed
from cluster.node.storage.catalog_handlers import TemplateCatalog


def _may_create(rights: Rights, request: requests.CreateContainer) -> None:
    permissions.create(rights, request)
    if request.ha:
        rights.demand(request.user, "/", "Sys.Console")


@dataclass(frozen=True)
class ContainerHandlers:
    files: GuestFiles
    host: ContainerHost
    provisioning: ContainerProvisioning
    catalog: TemplateCatalog
    add_ha_resource: AddHaResource

    @handles(requests.GuestKind, require.active_user)
    async def kind(self, request: requests.GuestKind) -> str | None:
        kind = self.files.kind(request.vmid)
        return kind.value if kind else None

    @handles(requests.CreateContainer, _may_create)
    async def create(self, request: requests.CreateContainer) -> GuestCreated:
        if request.ha and request.values.get("template") == "1":
            raise Conflict(Message("A template cannot be managed by HA."))
        template, fetch = request.template, None
        if template.startswith(CATALOG_PREFIX) and "/" not in template:
            storage, fetch = self.catalog.default_storage(), self.catalog.fetch
            template = f"{storage}:vztmpl/{template.removeprefix(CATALOG_PREFIX)}"
        if ":vztmpl/" not in template and not template.startswith("/"):  # admission reserves a path for root
            reason = Message("must be like {example}", example="local:vztmpl/debian.tar.zst")
            raise InvalidInput(Message("The volume is not a container template."), fields={"ostemplate": reason})
        seed = Seed(template, hashed(request.password.reveal()) if request.password else "", request.ssh_keys)
        upid, guest_id = await self.provisioning.create(
            container.with_storage({"rootfs": "4"} | request.values, request.storage),
            seed,
            request.user,
            request.vmid,
            request.start,
            request.limit_kib_s,
            fetch,
            request.pool,
            self.add_ha_resource if request.ha else None,
        )
        return {"upid": upid, "vmid": guest_id}

    @handles(requests.ContainerInterfaces, require.on_guest("VM.Audit"))
    async def interfaces(self, request: requests.ContainerInterfaces) -> list[requests.Interface] | None:
        self.files.here(request.vmid)
        return await self.host.interfaces(request.vmid) if request.vmid in await self.host.running() else None
