"""The less common notations of interfaces(5), and the leases of its DHCP clients."""

from cluster.netconfig.ifupdown import dhcp
from cluster.network.host.model import Route
from tests.netconfig.examples import change, read


def test_implied_and_numeric_values(tmp_path):
    (main := tmp_path / "interfaces").write_text(
        "iface a inet static\n address 127.1.0.1\n up ip addr add 10.0.0.1/8 dev $IFACE\n"
        " up route add -net 10.9.0.0 netmask 255.255.0.0 gw 10.0.0.2\n up ip r add 10.8.0.0/16 dev a metric 7\n"
        " up ip route add default via 10.0.0.9 metric 5\n up ip route add default via 10.0.0.3\n"
        "iface b inet static\n address 128.1.0.1\n bond-slaves a\n bond-mode 4\n bond-xmit-hash-policy 1\n"
        "iface b.20 inet static\n address 192.0.2.1\n"
        "iface vlan30 inet static\n vlan-raw-device b\n address 10.3.0.1/24\n pointopoint 10.3.0.2\n"
    )
    a, b, dotted, named = found = read(main).values()
    assert [each.ipv4.addresses[0].partition("/")[2] for each in found] == ["8", "16", "24", "32"]
    routes = (Route(destination="10.9.0.0/16", gateway="10.0.0.2"), Route(destination="10.8.0.0/16", metric=7))
    assert (a.ipv4.gateway, a.ipv4.routes, b.bond_mode, b.bond_hash_policy) == (
        "10.0.0.3",
        routes,
        "802.3ad",
        "layer3+4",
    )
    assert [(each.vlan_parent, each.vlan_id) for each in (dotted, named)] == [("b", 20), ("b", 30)]


def test_the_options_of_bonds_and_bridges_are_written(tmp_path):
    bond = "create b type=bond slaves=eno1 bond_mode=lacp bond_xmit_hash_policy=layer2+3"
    bridge = "create br type=bridge bridge_ports=b bridge_vlan_aware=1 bridge_vids=10-20"
    for native, expected in {
        True: ["bond-mode 802.3ad", "bond-lacp-rate fast", "bond-xmit-hash-policy layer2+3", "bridge-vids 10-20"],
        False: ["ip link add name $IFACE type bond mode 802.3ad miimon 100 lacp_rate fast xmit_hash_policy layer2+3",
                "ip link set dev b master $IFACE", "type bridge vlan_filtering 1", "bridge vlan add dev br vid 15 self",
                "in 10-20; do bridge vlan add dev b vid $vids", "ip link add link br name $IFACE type vlan id 15"],
    }.items():  # fmt: skip
        (main := tmp_path / "interfaces").write_text("")
        change(main, bond, bridge, "create vlan15 type=vlan vlan-raw-device=br", native=native)
        assert [each for each in expected if each not in main.read_text()] == []


def test_a_bridge_inherits_the_leases_of_its_port(tmp_path, monkeypatch):
    monkeypatch.setattr(dhcp, "DHCLIENT_LEASES", tmp_path)
    monkeypatch.setattr(dhcp, "DHCPCD_LEASES", tmp_path)
    leases = {
        "dhclient.@.leases": 'interface "@";',
        "dhclient6.@.leases": 'interface "@"; 6',
        "@.lease": "4",
        "@.lease6": "6",
    }
    for name, text in leases.items():
        (tmp_path / name.replace("@", "eno1")).write_text(text.replace("@", "eno1"))
    dhcp.copy_leases("eno1", "br")
    for name, text in leases.items():
        assert (tmp_path / name.replace("@", "br")).read_text() == text.replace("@", "br")
