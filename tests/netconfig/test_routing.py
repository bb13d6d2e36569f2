"""The sysctls of a routed setup, in a copy of /proc/sys."""

import pytest

from cluster.errors import InvalidInput
from cluster.netconfig import routing
from tests.netconfig.states import UPLINK
from tests.network.host.hosts import SLAAC, edited, host

ROUTED = "create br type=bridge cidr=192.0.2.7/32 cidr6=fd00::1/64 forwarding=1"
EXPECTED = {
    "net/ipv6/conf/eno2/accept_ra": "2",
    "net/ipv6/conf/all/forwarding": "1",
    "net/ipv4/conf/all/forwarding": "1",
    "net/ipv4/conf/br/forwarding": "1",
    "net/ipv4/conf/eno1/arp_ignore": "1",
    "net/ipv4/conf/eno3/arp_ignore": "1",
    "net/ipv4/conf/eno2/proxy_arp": "1",
}


async def test_a_routed_bridge_is_activated_rolled_back_and_stored(tmp_path, monkeypatch):
    monkeypatch.setattr(routing, "PATH", path := tmp_path / "90-quire-routing.conf")
    monkeypatch.setattr(routing, "PROC", tmp_path)
    monkeypatch.setattr(routing, "APPEAR_PAUSE_S", 0)
    before = {key: str(int(value) - 1) for key, value in EXPECTED.items()} | {"net/ipv4/conf/eno2/forwarding": "0"}
    for key, value in before.items():
        (tmp_path / key).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / key).write_text(value)
    change = edited(host(ipv6=SLAAC), ROUTED, "update eno2 proxy-arp=1")
    async with routing.activating(change, UPLINK, tmp_path):
        pass
    assert {key: (tmp_path / key).read_text() for key in EXPECTED} == EXPECTED
    routing.deactivate(tmp_path)
    assert {key: (tmp_path / key).read_text() for key in before} == before

    (other := tmp_path / "99-other.conf").write_text("net.ipv4.ip_forward = 0\n")
    with pytest.raises(InvalidInput, match="99-other.conf"):
        routing.files(change, UPLINK)
    other.rename(tmp_path / "10-other.conf")
    path.write_text("vm.swappiness = 1\n")
    path.write_bytes(routing.files(change, UPLINK)[path])
    assert path.read_text().splitlines() == ["vm.swappiness = 1", *(f"-{key} = {EXPECTED[key]}" for key in EXPECTED)]
    assert [(each.forwarding, each.proxy_arp) for each in map(routing.overlaid(change.after).get, ("br", "eno2"))] == [
        (1, 0),
        (0, 1),
    ]
