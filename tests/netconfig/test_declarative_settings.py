"""Each setting under its name in systemd.network(5), systemd.netdev(5) and nm-settings-keyfile(5)."""

from itertools import chain, permutations

from msgspec.structs import replace

from cluster.netconfig.declarative import ini
from cluster.netconfig.network_manager import addressing as keyfile
from cluster.netconfig.network_manager import nmcli, profiles
from cluster.netconfig.network_manager import plan as profile_plan
from cluster.netconfig.networkd import addressing as network
from cluster.netconfig.networkd import files, guests, plan, units
from cluster.network.host.model import Addressing, Route
from tests.netconfig.examples import NICS
from tests.network.host.hosts import MAC2, STATIC, edited

ROUTE = Route(destination="fd09::/64", gateway="fd00::2", metric=5)
SIX = Addressing(
    method="static", addresses=("fd00::7/64",), gateway="fd00::1", routes=(ROUTE,), dns_servers=("fd00::53",)
)
CALLS = (
    "create bond0 type=bond slaves=eno1,eno2 bond_mode=active-backup bond-primary=eno1 mtu=9000 take-over=1",
    "create vmbr0 type=bridge bridge_ports=bond0 bridge_vlan_aware=1 bridge_vids=10-20,30 take-over=1 comments=50%41",
    "create lan type=vlan vlan-raw-device=vmbr0 vlan-id=15",
)
LACP = "create bond0 type=bond slaves=eno1 bond_mode=lacp bond_xmit_hash_policy=layer3+4"


def document(text):
    return ini.parse(text.replace(" ", "\n").encode(), continuation=False)


def assert_settings(documents, expected):
    for name, text in expected.items():
        for section in document(text).sections:
            assert {*section.entries} <= {*documents[name].entries(section.name)}, (name, section.name)


def test_addresses_are_read():
    for module, text in (
        (network, "[Network] Address=192.0.2.7/24 Address=fd00::7/64 Gateway=192.0.2.1 DNS=192.0.2.53 DNS=fd00::53 "
         "[Address] Address=192.0.2.8/24 [Route] Gateway=fd00::9 Table=7 [Route] Gateway=fd00::1 [Route] "
         "Destination=198.51.100.0/24 Gateway=192.0.2.2 [Route] Destination=fd09::/64 Gateway=fd00::2 Metric=5"),
        (keyfile, "[ipv4] method=manual address2=192.0.2.8/24 address1=192.0.2.7/24,192.0.2.1 dns=192.0.2.53; "
         "route1=198.51.100.0/24,192.0.2.2 route2=10.0.0.0/8 route2_options=table=7 [ipv6] method=manual "
         "address1=fd00::7/64 route1=::/0,fd00::1 route2=fd09::/64,fd00::2,5 dns=fd00::53;"),
    ):  # fmt: skip
        assert [module.read(document(text), version) for version in (4, 6)] == [STATIC, SIX]
    for module, text, methods in (
        (network, "[Network] DHCP=ipv4", "dhcp auto"), (network, "[Network] DHCP=ipv6", "manual dhcp"),
        (network, "[Network] DHCP=yes", "dhcp dhcp"), (network, "[Network] IPv6AcceptRA=no", "manual manual"),
        (network, "[Network] Bridge=br", "manual manual"), (network, "[Network] IPForward=yes", "manual manual"),
        (keyfile, "[ipv4]", "dhcp auto"), (keyfile, "[ipv4] method=disabled [ipv6] method=dhcp", "manual dhcp"),
    ):  # fmt: skip
        assert [module.read(document(text), version).method for version in (4, 6)] == methods.split(), text


def test_every_addressing_can_replace_every_other_and_leaves_the_other_ip_version_alone():
    plain = [Addressing(), Addressing(method="dhcp")]
    remote = replace(STATIC, addresses=("203.0.113.5/32",), gateway="198.18.0.1", routes=())
    choices = {4: [*plain, STATIC, remote], 6: [*plain, SIX, Addressing(method="auto")]}
    for module in (network, keyfile):
        for version, other, kept in ((4, 6, SIX), (6, 4, STATIC)):
            module.write(found := ini.Document(), other, kept)
            for new in chain(*permutations(choices[version], 2)):
                module.write(found, version, new)
                assert (module.read(found, version), module.read(found, other)) == (new, kept)
                assert found.get("Route", "GatewayOnLink") or module is keyfile or new is not remote


def test_networkd_gets_a_vlan_on_a_bridge_on_a_bond():
    source = files.RUN / "10-netplan.network"
    unit = units.Unit(source, document("[Match] Name=en* [Network] DHCP=ipv4 LLDP=yes [DHCPv4] UseMTU=yes"))
    present = units.Configuration({"eno2": unit}, {}, {"eno2": 77})
    change = edited(NICS | units.layout(present, NICS), *CALLS)
    planned = plan.plan(change, present)
    assert_settings(
        planned.networks,
        {
            "eno1": "[Network] Bond=bond0 PrimarySlave=yes",
            "eno2": "[Match] Name=eno2 [Network] Bond=bond0 LLDP=yes",
            "bond0": "[Network] Bridge=vmbr0 [Link] MTUBytes=9000 RequiredForOnline=no "
            "[BridgeVLAN] PVID=1 VLAN=10-20 VLAN=30",
            "vmbr0": "[Network] DHCP=ipv4 VLAN=lan [DHCPv4] UseMTU=yes IAID=77 [BridgeVLAN] VLAN=15",
            "lan": "[Link] ActivationPolicy=manual",
        },
    )
    assert_settings(
        planned.netdevs,
        {
            "bond0": "[NetDev] Kind=bond [Bond] Mode=active-backup MIIMonitorSec=100ms",
            "lan": "[VLAN] Id=15",
            "vmbr0": f"[NetDev] Name=vmbr0 Kind=bridge MACAddress={MAC2} [Bridge] STP=no VLANFiltering=yes",
        },
    )
    lacp = plan.plan(edited(change.before, LACP), present).netdevs
    assert_settings(lacp, {"bond0": "[Bond] Mode=802.3ad LACPTransmitRate=fast TransmitHashPolicy=layer3+4"})
    stored = (
        {name: units.Unit(source, each) for name, each in kind.items()} for kind in (planned.networks, planned.netdevs)
    )
    assert_read_back(units.layout, units.Configuration(*stored, {}), change)
    trial, permanent = files.temporary(planned, present), files.permanent(planned, present)
    assert [{each.parent for each in paths} for paths in (trial, permanent)] == [{files.RUN}, {files.ETC}]
    assert max(each.name for each in trial) < min(each.name for each in permanent) < source.name
    matches = ("Name=en*", "Name=t*", "Name=!eno1", "Type=ether", f"PermanentMACAddress={MAC2}")
    assert [guests.may_match(document(f"[Match] {each}"), "tap100i0") for each in matches] == [0, 1, 1, 1, 0]


def test_networkmanager_gets_a_vlan_on_a_bridge_on_a_bond():
    text = "[connection] type=ethernet interface-name=eno2 zone=work [ipv4] method=auto dns-search=example.org;"
    present = {
        "eno2": profiles.Profile("1", profiles.ETC / "uplink", document(text), {("ipv4", "dhcp-client-id"): "01"})
    }
    change = edited(NICS | profiles.layout(present, NICS), *CALLS)
    planned = profile_plan.plan(change, present, "machine")
    assert_settings(
        {name: each.document for name, each in planned.items()},
        {
            "eno1": "[connection] type=ethernet master=bond0 slave-type=bond",
            "eno2": "[connection] uuid=1 master=bond0",
            "bond0": "[connection] master=vmbr0 slave-type=bridge [ethernet] mtu=9000 [bridge-port] vlans=10-20,30 "
            "[bond] mode=active-backup primary=eno1 miimon=100",
            "vmbr0": "[connection] zone=work autoconnect-slaves=1 [bridge] stp=false vlan-filtering=true vlans=15 "
            f"[ethernet] cloned-mac-address={MAC2} [ipv4] method=auto dns-search=example.org; dhcp-client-id=01",
            "lan": "[connection] type=vlan autoconnect=false [vlan] id=15 parent=vmbr0 [ipv4] method=disabled",
        },
    )
    assert not planned["eno2"].document.named("ipv4") and len({each.uuid for each in planned.values()}) == 5
    lacp = profile_plan.plan(edited(change.before, LACP), present, "machine")["bond0"].document
    assert_settings({"": lacp}, {"": "[bond] mode=802.3ad lacp_rate=fast xmit_hash_policy=layer3+4"})
    assert_read_back(profiles.layout, planned, change)
    ranks = ("autoconnect-priority=-1", "autoconnect-priority=5", "autoconnect-priority=9 autoconnect=false")
    stored = {
        each: profiles.Profile(each, profiles.ETC, document(f"[connection] interface-name=a {each}")) for each in ranks
    }
    assert nmcli.preferred("a", stored).uuid == ranks[1]


def assert_read_back(layout, configuration, change):
    fields = {"mtu": 0, "ports": (), "vlan_ids": (), "bond_primary": "", "comments": "", "autostart": None}
    found = layout(configuration, {name: replace(each, **fields) for name, each in change.after.items()})
    for name, each in change.after.items():
        assert [getattr(found[name], key) for key in fields] == [getattr(each, key) for key in fields], name
