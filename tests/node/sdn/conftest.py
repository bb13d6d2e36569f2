"""A real daemon with simulated guests behind the site, and a client of its API."""

from __future__ import annotations

import json
import time
from urllib.parse import quote

import pytest

from cluster.node.access.tickets import issue_csrf_token
from datacenter import gateway
from tests.api.conftest import Api, data
from tests.node.guests.simulated_node import TEMPLATE, simulated_node

SUBNET = "/cluster/sdn/vnets/nat/subnets/lab-10.77.0.0-24"


class Client:
    """`lock_token=` is sent as `lock-token`."""

    def __init__(self, office, user="root@pam"):
        self.office, self.api, keys = office, Api(), office.daemon.keys
        ticket = office.daemon.access.sessions.issue(user, int(time.time()) - 5)
        token = issue_csrf_token(keys.csrf(), user, time.time())
        self.api.headers = {"Authorization": f"PVEAuthCookie={quote(ticket, safe='')}", "CSRFPreventionToken": token}

    async def send(self, method, path, /, **parameters):
        return await self.api.call(method, path, **{key.replace("_", "-"): value for key, value in parameters.items()})

    async def call(self, method, path, /, **parameters):
        return data(await self.send(method, path, **parameters))

    async def get(self, path, **parameters):
        return await self.call("GET", path, **parameters)

    async def refused(self, method, path, status=400, **parameters):
        """The message and the fields of the error. Nothing may have changed."""
        before = self.office.daemon.local_store.tree.version
        response = await self.send(method, path, **parameters)
        assert response.status_code == status, response.content
        assert self.office.daemon.local_store.tree.version == before
        body = json.loads(response.content)
        return body["message"].strip(), body.get("errors", {})

    async def task(self, method, path, /, **parameters):
        """Returns the task's status."""
        self.office.upid = await self.call(method, path, **parameters)
        return (await self.office.daemon.tasks.wait(self.office.upid, 100)).status

    async def done(self, method, path, /, **parameters):
        assert await self.task(method, path, **parameters) == "OK", self.office.log()

    async def apply(self):
        await self.done("PUT", "/cluster/sdn")

    async def nat(self, dhcp_range="10.77.0.100-10.77.0.102"):
        """The VNet `nat` in the zone `lab`, applied."""
        await self.call("POST", "/cluster/sdn/zones", zone="lab", type="simple", dhcp="dnsmasq", ipam="pve")
        await self.call("POST", "/cluster/sdn/vnets", vnet="nat", zone="lab")
        ranges = {"dhcp_range": dhcp_range} if dhcp_range else {}
        subnet = {"subnet": "10.77.0.0/24", "type": "subnet", "gateway": "10.77.0.1", "snat": 1, **ranges}
        await self.call("POST", "/cluster/sdn/vnets/nat/subnets", **subnet)
        await self.apply()

    async def vm(self, vmid, net0="virtio,bridge=nat", **more):
        await self.done("POST", "/nodes/alpha/qemu", vmid=vmid, net0=net0, **more)

    async def container(self, vmid, net0="name=eth0,bridge=nat,ip=dhcp"):
        await self.done("POST", "/nodes/alpha/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs="local:1", net0=net0)

    async def addresses(self):
        """The guest of each address, by its last byte; None for a reservation."""
        rows = await self.get("/cluster/sdn/ipams/pve/status")
        return {int(row["ip"].rpartition(".")[2]): row.get("vmid") for row in rows if "gateway" not in row}

    async def user(self, name, roles):
        await self.office.grant(name, roles)
        return Client(self.office, name)


@pytest.fixture
async def root(tmp_path, settings):
    async with simulated_node(tmp_path / "alpha") as office:
        await office.node.has_keys()
        settings.QUIRE_SOCKET = str(office.daemon.options.socket)
        yield Client(office)
        await gateway.client().close()
