"""How /nodes/{node}/network passes parameters to the daemon, and its envelope."""

from __future__ import annotations

from cluster.control.network_requests import InterfaceEdit, NetworkApply
from tests.api import fake_network
from tests.api.conftest import body, data
from tests.api.fake_node import UPID

PATH = "/nodes/alpha/network"


async def test_the_diff_is_in_the_envelope_only_while_changes_are_pending(api, monkeypatch):
    assert body(await api.get(PATH))["changes"] == fake_network.DIFF
    monkeypatch.setattr(fake_network, "DIFF", "")
    assert list(body(await api.get(PATH))) == ["data"]


async def test_mtu_and_vlan_id_are_strings(api):
    for row in (data(await api.get(PATH))[-1], data(await api.get(f"{PATH}/vmbr0.50"))):
        assert (row["mtu"], row["vlan-id"]) == ("1400", "50")


async def test_only_the_given_settings_are_passed_on(api, node):
    assert (
        data(await api.call("PUT", f"{PATH}/eno1", type="eth", autostart=0, mtu=9000, delete=["cidr", "gateway"]))
        is None
    )
    assert node.last(InterfaceEdit).settings == {
        "type": "eth",
        "autostart": "0",
        "mtu": "9000",
        "delete": "cidr,gateway",
    }


async def test_an_apply_confirms_itself_unless_it_has_a_timeout(api, node):
    assert data(await api.call("PUT", PATH)) == UPID and node.last(NetworkApply).confirm_s == 0
    assert data(await api.call("PUT", PATH, timeout=60)) == UPID and node.last(NetworkApply).confirm_s == 60
    assert data(await api.call("PUT", PATH, **{"dry-run": 1})) == fake_network.PREVIEW
