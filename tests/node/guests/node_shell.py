"""Guest and volume commands on one node of a `Pair`."""

import subprocess

from cluster.control.storage_requests import VolumeList
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.node.storage.volume_handlers import VolumeHandlers
from cluster.replica.operations import Mkdir, Rename
from tests.node.guests.office import ONLY_ROOT
from tests.node.guests.pair import ROOT

DISK = "0.001,format=qcow2"


class Shell:
    """What a script does on one node."""

    def __init__(self, pair, name):
        self.pair, self.node, self.guests = pair, pair.nodes[name], pair.nodes[name].guests
        node, guests = self.node, self.guests
        self.storage = VolumeHandlers(
            node.volumes._storages, node.volumes, guests.files, guests.disks, None, None, node.tasks, ONLY_ROOT
        )

    async def run(self, upid):
        assert await self.node.outcome(upid) == "OK"

    async def create(self, guest_id, **values):
        await self.run((await self.guests.provisioning.create(values, ROOT, guest_id))[0])

    async def template(self, guest_id, byte, storage="local"):
        await self.create(guest_id, scsi0=f"{storage}:{DISK}")
        self.io(guest_id, f"write -P {byte} 0 4k")
        await self.run(self.guests.provisioning.make_template(guest_id, ROOT))

    async def clone(self, source_id, guest_id):
        await self.run((await self.guests.provisioning.clone(source_id, ROOT, guest_id))[0])

    async def set(self, guest_id, **values):
        await self.guests.settings.change(Account(""), guest_id, Wanted(values))

    async def destroy(self, guest_id, **options):
        await self.run(self.guests.provisioning.destroy(guest_id, ROOT, **options))

    async def destroy_as_0_4_0(self, guest_id):
        folder = f"nodes/{self.node.name}/deleted-guests"
        moved = Rename(self.guests.files.here(guest_id).path, f"{folder}/{guest_id}-1000.conf")
        await self.pair.propose([Mkdir(folder, parents=True), moved], ROOT, "api")

    async def undelete(self, guest_id):
        return await self.guests.deleted.bring_back(guest_id, ROOT)

    async def listed(self, guest_id, **options):
        return [
            row["volid"] for row in await self.storage.list_volumes(VolumeList(ROOT, "local", "", guest_id, **options))
        ]

    def config(self, guest_id):
        return self.guests.files.here(guest_id).config

    def volume(self, guest_id, key="scsi0"):
        return self.config(guest_id).main[key].partition(",")[0]

    def io(self, guest_id, command):
        storage, _, name = self.volume(guest_id).partition(":")
        path = self.node.images[storage].joinpath(*name.split("/")[-2:])
        subprocess.run(["qemu-io", *["-r"] * command.startswith("read"), "-c", command, path], check=True)

    def files(self):
        return sorted(path.name for path in self.node.images["local"].glob("*/*"))
