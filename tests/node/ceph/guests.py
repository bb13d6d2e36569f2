"""Guests on the rig's Ceph storage."""

from cluster.control.guest_requests import CreateGuest
from tests.waiting import until


async def run(rig, request, node="alpha"):
    return await rig.finish((await rig.ask(request, node))["upid"])


async def create_vm(rig, vmid):
    await until(lambda: rig["alpha"].storages.room("ceph"))
    assert await run(rig, CreateGuest({"name": "web", "memory": "64", "scsi0": "ceph:1"}, vmid)) == "OK"
