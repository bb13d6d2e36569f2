"""Clients that send every field of a request send an empty `digest` when they have none."""

from tests.api.on_node.conftest import NODE, RealNode


async def test_an_empty_digest_is_not_checked(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    await site.api("POST", "/cluster/ha/resources", sid=100, state="ignored")
    await site.api("POST", "/cluster/sdn/zones", zone="lab", type="simple")
    changes = {
        f"{NODE}/qemu/100/config": {"name": "web"},
        "/access/domains/pve": {"comment": "text"},
        "/cluster/firewall/options": {"policy_out": "ACCEPT"},
        "/cluster/ha/resources/100": {"comment": "text"},
        "/cluster/options": {"keyboard": "de"},
        "/cluster/sdn/zones/lab": {"mtu": 1400},
    }
    for path, values in changes.items():
        await site.failure("PUT", path, **values, digest="0" * 40)
        await site.api("PUT", path, **values, digest="")
