"""A node with real images, on which bob administers the guests 100 and 101 and may use the storage `mine`."""

import contextlib

from cluster.control.access_requests import RoleAdd
from cluster.control.storage_requests import StorageAdd
from cluster.replica.operations import Mkdir, Write
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.node.guests.pair import InProcessVolumes
from tests.waiting import until

BOB = "bob@pve"
TENANT = {"/vms/100": "PVEVMAdmin", "/vms/101": "PVEVMAdmin", "/storage/mine": "PVEDatastoreUser"}
FOREIGN_DISK = "local:201/vm-201-disk-0.qcow2"
TEMPLATE = "mine:vztmpl/any.tar.zst"


class Tenants(Office):
    async def put(self, path, text):
        await self.node.change(Mkdir(path.rpartition("/")[0], parents=True), Write(path, text.encode()))

    def read(self, path):
        return self.daemon.local_store.tree.read(path)

    async def user_with(self, *privileges):
        await self.ask(RoleAdd(ROOT, "Custom", list(privileges)))
        await self.grant("eve@pve", {"/vms": "Custom", "/storage/mine": "PVEDatastoreUser"})
        return "eve@pve"

    def volumes(self):
        return sorted(each.name for folder in (self.local, self.mine) for each in folder.glob("images/*/*"))


@contextlib.asynccontextmanager
async def tenants(folder):
    async with alone(folder / "node", hypervisor="simulated") as node:
        node.daemon.volumes.__class__ = InProcessVolumes
        office = Tenants(node)
        office.mine = folder / "mine"
        for name in ("template/iso/a.iso", "template/cache/any.tar.zst", "snippets/user.yaml"):
            (office.mine / name).parent.mkdir(parents=True)
            (office.mine / name).write_text("password: secret\n")
        content = "images,rootdir,iso,vztmpl,backup,snippets"
        await office.ask(StorageAdd(ROOT, "mine", "dir", {"path": str(office.mine), "content": content}))
        await until(lambda: node.daemon.storages.room("mine"))
        await office.grant(BOB, TENANT)
        yield office
