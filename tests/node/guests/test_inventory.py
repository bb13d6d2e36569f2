"""The inventory of guests that the web UI lists, and the IP addresses in it."""

from __future__ import annotations

import pytest

from cluster.control.guest_requests import GuestInventory
from cluster.node.guests.status import addresses
from cluster.node.guests.status.inventory import visible
from tests.node.alone import alone

WEB = "name: web\ncores: 2\nmemory: 512\ntags: a;b\nipconfig0: ip6=2001:db8::7/64,ip=192.0.2.7/24\n"
USERS = "user:bob@pve:1:0::::::\npool:sales::101::\nacl:1:/vms/101:bob@pve:PVEVMUser:\n"


async def test_the_inventory_follows_the_store_and_shows_a_user_only_permitted_guests(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        await node.write("nodes/alpha/qemu-server/100.conf", WEB)
        [web] = await node.ask(GuestInventory())
        assert (web["name"], web["cpus"], web["maxmem"], web["tags"]) == ("web", 2, 512 << 20, ["a", "b"])
        assert (list(web["addresses"]), web["backup_status"]) == (["192.0.2.7", "2001:db8::7"], "no-job")
        await node.write("nodes/alpha/lxc/101.conf", "hostname: dns\nnet0: name=eth0,ip=dhcp\n")
        await node.write("user.cfg", USERS)
        assert [(row["name"], row["pool"]) for row in await node.ask(GuestInventory())] == [
            ("web", ""),
            ("dns", "sales"),
        ]
        assert [(row["name"], row["pool"]) for row in await node.ask(GuestInventory(user="bob@pve"))] == [("dns", "")]
        assert await node.ask(GuestInventory(100, "bob@pve")) == []


@pytest.mark.parametrize(
    ("held", "expected"), [({"VM.Audit"}, ()), ({"VM.Audit", "VM.GuestAgent.Audit"}, ("10.0.0.1",))]
)
def test_addresses_from_the_guest_agent_require_its_privilege(held, expected):
    row = {"vmid": 100, "type": "qemu", "pool": "", "addresses": ()}
    assert visible([row], {100: ("10.0.0.1",)}, lambda path: held)[0]["addresses"] == expected


@pytest.mark.parametrize("text", ["dhcp", "", "127.0.0.1", "::1", "fe80::1%4", "169.254.0.9", "0.0.0.0", "<b>"])
def test_addresses_that_other_hosts_cannot_reach_are_left_out(text):
    assert addresses.usable([text, "192.0.2.7", "192.0.2.7"]) == ("192.0.2.7",)


async def test_a_running_vms_addresses_are_polled_from_its_agent_unless_it_is_locked(office):
    published = []
    watch = addresses.AddressWatch(office.files, office.hypervisor, None, lambda: frozenset({100}), published.append)
    await office.files.change(100, lambda config: config.main.update(agent="1", net0="virtio,bridge=vmbr0"), "root@pam")
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    await watch.poll(0)
    await office.files.change(100, lambda config: config.main.update(lock="backup"), "root@pam")
    await watch.poll(100)
    assert published == [{100: ("10.0.100.1",)}] * 2
    assert len(office.hypervisor.told(100)) == 1
