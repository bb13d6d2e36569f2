"""A change that is held back affects exactly the changes that depend on it."""

from copy import deepcopy

import pytest

from cluster.network.sdn.files import Config
from cluster.network.sdn.selection import select
from cluster.network.sdn.usage import Usage
from cluster.network.sdn.validation import Host, Hosts


def selected(running, pending):
    return select(running, pending, Hosts({"alpha": Host(), "beta": Host()}), Usage({}, ()))


@pytest.mark.parametrize(("red_tag", "blue_tag"), [("30", "20"), ("10", "10")])
def test_two_vnets_share_a_vlan_only_if_a_config_says_so(red_tag, blue_tag):
    running = Config()
    for name, tag in (("red", "10"), ("blue", "20")):
        running.zones[name] = {"type": "vlan", "bridge": "vmbr0"}
        running.vnets[name] = {"type": "vnet", "zone": name, "tag": tag}
    pending = deepcopy(running)
    pending.vnets["red"] |= {"tag": red_tag, "vlanaware": "1"}
    pending.vnets["blue"]["tag"] = "10"

    vnets = selected(running, pending).config.vnets

    assert (vnets["red"]["tag"], vnets["blue"]["tag"]) == ("10", blue_tag)


def test_a_conflict_with_a_routed_gateway_holds_back_only_its_cause():
    running = Config()
    for name, subnet, gateway in (("alpha", "203.0.113.5-32", "10.0.0.9"), ("beta", "10.0.0.0-24", "10.0.0.1")):
        running.zones[name] = {"type": "simple", "nodes": name}
        running.vnets[name] = {"type": "vnet", "zone": name}
        running.subnets[f"{name}-{subnet}"] = {"type": "subnet", "vnet": name, "gateway": gateway}
    pending = deepcopy(running)
    pending.zones |= {"beta": {"type": "simple"}, "other": {"type": "simple"}}
    pending.subnets["beta-10.7.0.0-24"] = {"type": "subnet", "vnet": "beta"}

    assert [(each.kind, each.name) for each in selected(running, pending).held] == [("zones", "beta")]
