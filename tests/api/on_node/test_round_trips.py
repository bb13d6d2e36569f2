"""The commit point, the node's name and a guest's type are right without a request of their own."""

from cluster.control.store_requests import StorePoint
from datacenter.monotonic_reads import HEADER
from tests.security.populated import ROOT


def index_of(point):
    return int(point.rpartition(".")[2])


async def test_the_point_covers_the_requests_own_write_and_what_it_has_read(site):
    before = (await site.ask(StorePoint()))["point"]
    written = await site.call(ROOT, "POST", "/pools", {"poolid": "lab"})
    assert index_of(written.headers[HEADER]) > index_of(before)

    revision = await site.node.write("datacenter.cfg", "console: html5\n")
    read = await site.call(ROOT, "GET", "/version", {})
    assert read.json()["data"]["console"] == "html5"
    assert index_of(read.headers[HEADER]) >= index_of(revision)


async def test_only_this_node_and_localhost_are_local(site):
    await site.node.write("nodes/alpha/qemu-server/100.conf", "name: web\n")
    for node in ("alpha", "localhost"):
        assert [each["name"] for each in await site.api("GET", f"/nodes/{node}/qemu")] == ["web"]
    assert "there is no node 'beta'" in await site.failure("GET", "/nodes/beta/qemu")


async def test_guests_are_found_only_on_their_node_and_below_their_type(site):
    for path in ("alpha/qemu-server/100", "beta/qemu-server/101", "alpha/lxc/102"):
        await site.node.write(f"nodes/{path}.conf", "cores: 1\n")
    for type_, folder, own, other in (("qemu", "qemu-server", 100, 102), ("lxc", "lxc", 102, 100)):
        assert [each["vmid"] for each in await site.api("GET", f"/nodes/alpha/{type_}")] == [own]
        assert (await site.api("GET", f"/nodes/alpha/{type_}/{own}/status/current"))["vmid"] == own
        for method, path in (("GET", "status/current"), ("GET", "config"), ("PUT", "config")):
            values = {"cores": 2} if method == "PUT" else {}
            refusal = await site.failure(method, f"/nodes/alpha/{type_}/{other}/{path}", **values)
            assert f"'nodes/alpha/{folder}/{other}.conf' does not exist" in refusal
    assert "does not exist" in await site.failure("GET", "/nodes/alpha/qemu/101/status/current")
