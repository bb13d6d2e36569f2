"""Edits of systemd-networkd's and NetworkManager's files keep the other lines. tests/hosts/ runs the real programs."""

import pytest

from cluster.errors import InvalidInput
from cluster.netconfig.declarative import ini
from cluster.netconfig.network_manager import plan as profile_plan
from cluster.netconfig.network_manager import profiles
from cluster.netconfig.networkd import files, plan, units
from tests.netconfig.examples import NICS
from tests.network.host.hosts import BRIDGE, edited

NETWORK = """\
# Uplink
[Match]
Name = eno2

[Network]
; from the provider
Gateway=198.51.100.1
DNS=192.0.2.53 \\
    192.0.2.54
Address=2001:db8::2/64

[Address]
Address=198.51.100.30/32
Peer=198.51.100.1/32
"""
PROFILE = """\
[connection]
uuid=1
type=ethernet
interface-name=eno2

[802-3-ethernet]
# Jumbo frames
mtu = 9000

[proxy]

[ipv6]
method=disabled

[ipv4]
# From the provider
address1=198.51.100.30/32
gateway=198.51.100.1
method=manual
"""
RENUMBER = "update eno2 cidr=198.51.100.29/32"


@pytest.fixture
def networkd(tmp_path, monkeypatch):
    def edit(text, call):
        (path := tmp_path / "0-quire-eno2.network").write_bytes(text.encode())
        present = units.Configuration({"eno2": units.Unit(path, ini.parse(text.encode(), continuation=True))}, {}, {})
        return files.permanent(plan.plan(edited(units.layout(present, NICS), call), present), present)[path].decode()

    monkeypatch.setattr(files, "ETC", tmp_path)
    return edit


def network_manager(text, call):
    present = {"eno2": profiles.Profile("1", profiles.ETC / "uplink", profiles.parse(text.encode()))}
    planned = profile_plan.plan(edited(profiles.layout(present, NICS), call), present, "machine")
    return profiles.content(planned["eno2"].document, text.encode()).decode()


@pytest.mark.parametrize("ending", ["\n", "\r\n"])
def test_a_network_file_keeps_its_comments_and_its_peer(networkd, ending):
    text = NETWORK.replace("\n", ending)
    assert networkd(text, RENUMBER) == text.replace(".30/", ".29/")


def test_a_profile_keeps_its_comments_and_its_order():
    assert network_manager(PROFILE, RENUMBER) == PROFILE.replace(".30/", ".29/")


@pytest.mark.parametrize(("rule", "call"), [("From=198.51.100.30", RENUMBER), ("IncomingInterface=eno2", BRIDGE)])
def test_a_networkd_rule_that_would_no_longer_match_is_named(networkd, rule, call):
    with pytest.raises(InvalidInput, match=f"`{rule}` in .*eno2.network refers to"):
        networkd(f"{NETWORK}[RoutingPolicyRule]\n{rule}\nTable=7\n", call)


@pytest.mark.parametrize(("rule", "call"), [("from 198.51.100.30/32", RENUMBER), ("iif eno2", BRIDGE)])
def test_a_networkmanager_rule_that_would_no_longer_match_is_named(rule, call):
    with pytest.raises(InvalidInput, match=f"{rule} table 7` in .*uplink refers to"):
        network_manager(f"{PROFILE}routing-rule1=priority 5 {rule} table 7\n", call)
