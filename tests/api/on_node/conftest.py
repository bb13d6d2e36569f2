"""A new standalone node behind the API, with real storage and simulated guests."""

import pytest

from datacenter import gateway
from tests.node.alone import alone
from tests.security.populated import ROOT, Site

NODE = "/nodes/alpha"


class RealNode(Site):
    async def api(self, method, path, /, **values):
        """A task must succeed."""
        return await self.as_root(method, path, values)

    async def add_vm_admin(self, user: str) -> None:
        await self.api("POST", "/access/users", userid=user)
        await self.api("PUT", "/access/acl", path="/vms", roles="PVEVMAdmin", users=user)

    async def failure(self, method, path, /, user=ROOT, **values):
        """The refusal, or the status of the task."""
        response = await self.call(user, method, path, values)
        if response.status_code != 200:
            return response.content.decode()
        self.upid = response.json()["data"]
        return (await self.daemon.tasks.wait(self.upid, 100)).status


@pytest.fixture
async def site(tmp_path, settings):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        yield RealNode(node)
        await gateway.client().close()
