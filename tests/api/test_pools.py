"""Pools, with what is in them."""

from __future__ import annotations

import pytest

from cluster.access.user_cfg import Pool
from tests.api.conftest import Api, body, data
from tests.api.fake_node import FakeNode


@pytest.fixture(autouse=True)
def defined(node: FakeNode) -> None:
    node.pools = {"office": Pool("The office", ("100", "101"), ("local",)), "empty": Pool()}
    node.guests_at = {100: {"type": "qemu", "node": "beta"}, 101: {"type": "lxc", "node": "alpha"}}


async def test_pools_have_comments_and_members(api: Api) -> None:
    assert data(await api.get("/pools")) == [{"poolid": "empty"}, {"poolid": "office", "comment": "The office"}]
    office = data(await api.get("/pools/office"))
    assert [member["id"] for member in office["members"]] == ["qemu/100", "lxc/101", "storage/alpha/local"]
    assert (office["members"][0]["vmid"], office["members"][0]["node"]) == (100, "beta")
    assert data(await api.get("/pools", poolid="office")) == [office]
    local = data(await api.get("/pools", poolid="office", type="storage"))[0]["members"]
    assert local == data(await api.get("/pools/office", type="storage"))["members"] == office["members"][2:]
    assert (await api.get("/pools/none")).status_code == 500


async def test_a_pool_lives_from_its_making_to_its_end(api: Api) -> None:
    assert data(await api.post("/pools", poolid="office/lab", comment="The lab")) is None
    assert data(await api.call("PUT", "/pools/office/lab", storage="local", comment="Lab")) is None
    lab = data(await api.get("/pools/office%2Flab"))
    assert (lab["poolid"], lab["comment"], len(lab["members"])) == ("office/lab", "Lab", 1)
    full = await api.delete("/pools/office/lab")
    assert "delete pool failed: pool 'office/lab' is not empty" in body(full)["message"]
    assert data(await api.call("PUT", "/pools", poolid="office/lab", storage="local", delete=1)) is None
    assert data(await api.delete("/pools", poolid="office/lab")) is None
    assert (await api.get("/pools/office/lab")).status_code == 500


async def test_a_guest_is_in_one_pool_unless_it_is_moved(api: Api, node: FakeNode) -> None:
    refused = await api.call("PUT", "/pools/empty", vms="100")
    assert (refused.status_code, body(refused)["message"]) == (500, "VM 100 belongs already to pool 'office'\n")
    assert data(await api.call("PUT", "/pools", poolid="empty", vms="100", **{"allow-move": 1})) is None
    assert (node.pools["empty"].guests, node.pools["office"].guests) == (("100",), ("101",))
    assert "pool 'none' does not exist" in body(await api.call("PUT", "/pools/none", comment="a"))["message"]
