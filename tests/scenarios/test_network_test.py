"""Test network, with faults in the switch, and a change to all nodes' networks. On three real nodes."""

import json

import pytest

from demo.machines import lab_of
from demo.visitor import Refused
from lab.kernel import ip_batch, nft

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def cabled(office):
    """Each node has vmbr5, with MTU 9000, on a port of the switch that is named after the node."""
    lab = lab_of(office.visit)
    ip_batch(lab.switch, ["link add guests up type bridge mcast_snooping 0"])
    for node in lab.nodes:
        cable = f"link add {node} mtu 9000 up master guests type veth peer name nic5 mtu 9000 netns {lab.netns(node)}"
        ip_batch(lab.switch, [cable])
        ip_batch(lab.netns(node), ["link add vmbr5 up type bridge", "link set nic5 master vmbr5 up"])
    yield office.visit, lab
    for node in lab.nodes:
        ip_batch(lab.netns(node), ["link delete vmbr5", "link delete nic5"])
    ip_batch(lab.switch, ["link delete guests"])
    nft(lab.switch, ["add table bridge faults", "delete table bridge faults"])
    office.visit.first.put("/cluster/options", delete="migration")


def run(visit, **parameters):
    report = visit["beta"].post("/cluster/network-test", **parameters)
    return report, {each["name"]: each for each in report["networks"]}


def drop(lab, *matches):
    chain = "add chain bridge faults forward { type filter hook forward priority 0; }"
    nft(lab.switch, ["add table bridge faults", chain, *(f"add rule bridge faults forward {m} drop" for m in matches)])


def test_it_names_the_node_and_the_vlan_that_fail(cabled):
    visit, lab = cabled
    report, networks = run(visit, vlans="20, 30")
    assert report["ok"] == 1 and report["nodes"] == ["alpha", "beta", "gamma"]
    assert {"Corosync link 0", "Bridge vmbr5", "VLAN 20 on vmbr5", "VLAN 30 on vmbr5"} <= networks.keys()
    assert {each["status"] for each in networks.values()} == {"ok"} and networks["Bridge vmbr5"]["mtu"] == 9000

    link_network = f"{lab.address('alpha')}/24"
    visit.first.put("/cluster/options", migration=f"secure,network={link_network}")
    drop(
        lab,
        'oifname "gamma" vlan id 20',
        'iifname "alpha" vlan id 30 meta length > 1600',
        f"ip daddr {lab.address('gamma')} ip protocol icmp meta length > 1400",
    )
    report, networks = run(visit, vlans="20,30", bridge="vmbr5")
    assert report["ok"] == 0 and networks["Bridge vmbr5"]["status"] == "ok"
    assert networks["VLAN 20 on vmbr5"]["nodes"] == {"alpha": "ok", "beta": "ok", "gamma": "unreachable"}
    assert networks["VLAN 20 on vmbr5"]["message"].startswith("gamma cannot reach alpha and beta. Check that the")
    assert networks["VLAN 30 on vmbr5"]["nodes"] == {"alpha": "mtu", "beta": "ok", "gamma": "ok"}
    assert "reach gamma, but packets of 1500 bytes do not" in networks["Migration network"]["message"]
    assert [each["node"] for each in report["warnings"] if "shares link0 with migration" in each["message"]] == [
        "alpha",
        "beta",
        "gamma",
    ]
    assert not any("tapprobe" in lab.output(node, ["ip", "link"]) for node in lab.nodes)

    with pytest.raises(Refused, match="is not a bridge"):
        run(visit, vlans="20", bridge="vmbr77")


def test_a_rollout_changes_every_node_or_none(cabled):
    visit, lab = cabled

    def start(action, **settings):
        changes = [{"node": node, "action": action, "iface": "vmbr5", "settings": settings[node]} for node in settings]
        return visit["beta"].post("/cluster/network-rollout", changes=json.dumps(changes))

    def addressed():
        return [node for node in lab.nodes if "inet 10.55.0." in lab.output(node, ["ip", "address", "show", "vmbr5"])]

    wanted = {node: {"type": "bridge", "cidr": f"10.55.0.{lab.number(node)}/24"} for node in lab.nodes}
    with pytest.raises(Refused, match=r"No node was changed. gamma: .*overlap"):
        start("update", **wanted | {"gamma": {"type": "bridge", "cidr": f"{lab.address('alpha')}/16"}})
    assert addressed() == []

    upid = start("update", **wanted)
    assert visit["beta"].task_end(upid) == "OK"
    progress = visit["alpha"].get(f"/nodes/beta/network-rollouts/{upid}")
    assert [(each["node"], each["status"]) for each in progress] == [
        (each, "applied") for each in ("alpha", "gamma", "beta")
    ]
    assert addressed() == ["alpha", "beta", "gamma"]
