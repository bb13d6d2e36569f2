"""Automatic guest IDs leave the guests in the trash restorable."""

from cluster.control.guest_requests import CreateGuest
from tests.api.on_node.conftest import NODE, ROOT


async def test_an_id_in_the_trash_is_chosen_only_if_no_other_is_free(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100")
    await site.api("DELETE", f"{NODE}/qemu/100")
    created = await site.node.ask(CreateGuest({}, user=ROOT))
    await site.daemon.tasks.wait(created["upid"], 100)
    assert created["vmid"] == 101
    await site.api("PUT", "/cluster/options", **{"next-id": "upper=103"})
    assert await site.api("GET", "/cluster/nextid", vmid="100") == "100"
    assert [await site.api("GET", "/cluster/nextid") for _ in range(2)] == ["102", "102"]
    await site.api("POST", f"{NODE}/qemu", vmid="102")
    assert await site.api("GET", "/cluster/nextid") == "100"
    await site.api("POST", f"{NODE}/qemu", vmid="100")
