"""An edit changes only the lines that it concerns, and is refused if it would break another line."""

import difflib

import pytest

from cluster.errors import InvalidInput
from tests.netconfig.test_ifupdown import change, read

UP = "auto eno1\niface eno1 inet static\n  address 198.51.100.30/27\n  gateway 198.51.100.1\n"
STANDBY = "iface eno1:1 inet static\n  address 198.51.100.20/32\n"
ROUTES = "  post-up route add -host 203.0.113.254 dev eno1\n  post-up ip route add 10.50.0.0/16 via 203.0.113.254\n"
SECOND = "auto eno2\niface eno2 inet static\n  address 10.1.0.2/24\n"
NAT = """\
auto vmbr1
iface vmbr1 inet static
  address 10.10.10.1/24
  bridge-ports none
  post-up echo 1 > /proc/sys/net/ipv4/ip_forward
  post-up iptables -t nat -A POSTROUTING -s '10.10.10.0/24' -o eno1 -j MASQUERADE
"""
IFENSLAVE = """\
allow-hotplug eno1
iface eno1 inet manual
  bond-master bond0
auto bond0
iface bond0 inet manual
  bond-slaves none
  bond_mode 1
  bond-miimon 100
"""
TAKEOVER = "create vmbr0 type=bridge bridge_ports=eno1 take-over=1"


@pytest.fixture
def main(tmp_path):
    return tmp_path / "interfaces"


def difference(main, text, *calls, native=False):
    main.write_bytes(text.encode())
    change(main, *calls, native=native)
    lines = difflib.ndiff(text.split("\n"), main.read_bytes().decode().split("\n"))
    return [line[0] + line[2:] for line in lines if line[0] in "+-"]


@pytest.mark.parametrize(
    ("text", "call", "expected"),
    [
        (UP + STANDBY, "update eno1 comments=Uplink", ["+  # Comment: Uplink"]),
        (UP + ROUTES, "update eno1 comments=Uplink", ["+  # Comment: Uplink"]),
        (UP.replace("\n", "\r\n"), "update eno1 mtu=1400", ["+  mtu 1400\r"]),
        (
            UP.replace("/27", "/32\n  pointopoint 198.51.100.1"),
            "update eno1 cidr=198.51.100.29/32",
            ["-  address 198.51.100.30/32", "+  address 198.51.100.29/32"],
        ),
        (
            UP.replace("/27", "\n  netmask\t255.255.255.224 "),
            "update eno1 cidr=198.51.100.30/24",
            ["-  netmask\t255.255.255.224 ", "+  netmask\t255.255.255.0 "],
        ),
        (
            UP + "  post-up ifconfig eno1 mtu 9000\n",
            "update eno1 mtu=1500",
            ["-  post-up ifconfig eno1 mtu 9000", "+  post-up ifconfig eno1 mtu 1500"],
        ),
        (UP + SECOND + "  up ip l s eno1 mtu 9000\n", "update eno1 delete=mtu", ["-  up ip l s eno1 mtu 9000"]),
        (UP + NAT, "update vmbr1 cidr=10.10.10.2/24", ["-  address 10.10.10.1/24", "+  address 10.10.10.2/24"]),
        (IFENSLAVE, "update bond0 bond_mode=balance-xor", ["-  bond_mode 1", "+  bond_mode balance-xor"]),
    ],
)
def test_only_the_lines_of_the_changed_setting_differ(main, text, call, expected):
    assert difference(main, text, call) == expected


def test_dhcp_and_a_static_address_replace_each_other_in_the_same_stanza(main):
    difference(main, UP + ROUTES, "update eno1 method=dhcp")
    assert main.read_text() == "auto eno1\niface eno1 inet dhcp\n" + ROUTES
    change(main, "update eno1 cidr=198.51.100.30/27 gateway=198.51.100.1")
    assert main.read_text() == UP + ROUTES


def test_ports_on_several_lines_are_kept(main):
    text = "auto vmbr0\niface vmbr0\n  bridge-ports eno1\n  bridge-ports eno2\n"
    difference(main, text, "update vmbr0 bridge_vlan_aware=1", native=True)
    assert main.read_text().startswith(text)
    assert (read(main)["vmbr0"].ports, read(main)["vmbr0"].vlan_aware) == (("eno1", "eno2"), True)


@pytest.mark.parametrize("native", [False, True], ids=["ifupdown", "ifupdown2"])
@pytest.mark.parametrize(
    ("do", "undo"),
    [
        ([TAKEOVER], ["delete vmbr0 take-over=1"]),
        (
            [TAKEOVER, "create vmbr0.20 type=vlan autostart=1", "update vmbr0 bridge_vlan_aware=1"],
            ["update vmbr0 bridge_vlan_aware=0", "delete vmbr0.20", "delete vmbr0 take-over=1"],
        ),
        (
            [
                "create bond0 type=bond slaves=eno1 take-over=1",
                "update bond0 bond_mode=active-backup bond-primary=eno1",
            ],
            ["delete bond0 take-over=1"],
        ),
        (["create lan type=vlan vlan-id=5 vlan-raw-device=eno1", "update lan vlan-id=6"], ["delete lan"]),
        (["update eno1 cidr6=2001:db8::2/64 gateway6=fe80::1 mtu=1400"], ["update eno1 delete=cidr6,mtu"]),
    ],
)
def test_undoing_a_change_restores_the_file(main, do, undo, native):
    text = f"{UP}{ROUTES}\n{STANDBY}\n{SECOND}"
    main.write_text(text)
    for call in (*do, *undo):
        change(main, call, native=native)
    assert main.read_text() == text


@pytest.mark.parametrize(
    "lines",
    [
        STANDBY,
        SECOND + "  post-up ip route add 203.0.113.0/24 via 198.51.100.2 dev eno1\n",
        "iface eno1 inet6 static\n  address 2001:db8::2/64\n"
        "  post-up /sbin/ip -f inet6 route add 2001:db8:ff::ff dev eno1\n",
    ],
)
def test_routes_and_aliases_follow_a_takeover_in_every_file(main, lines):
    (other := main.with_name("other")).write_text(lines)
    difference(main, UP + "source other\n", TAKEOVER)
    assert other.read_text() == lines.replace("eno1", "vmbr0")


def test_a_hook_for_the_hardware_stays_on_the_nic(main):
    hook = '  post-up /usr/bin/logger -t ifup "Offload; $IFACE" && /sbin/ethtool -K $IFACE tso off gso off 2>&1\n'
    difference(main, UP + hook, TAKEOVER)
    assert hook in main.read_text().partition("auto vmbr0")[0]


@pytest.mark.parametrize(
    ("lines", "call", "subject"),
    [
        (NAT, TAKEOVER, "eno1"),
        (NAT, "update vmbr1 cidr=10.20.20.1/24", "10.10.10.0/24"),
        (NAT + SECOND + "  up iptables -A FORWARD -i vmbr1 -j DROP\n", "delete vmbr1", "vmbr1"),
        ("iface lo inet loopback\n  up sysctl net.ipv4.conf.eno1.proxy_arp=1\n", TAKEOVER, "eno1"),
        (
            SECOND + "  up ip rule add from 198.51.100.30 table 7\n",
            "update eno1 cidr=198.51.100.29/27",
            "198.51.100.30",
        ),
        (SECOND + "  up iptables -j DNAT --to 10.1.0.9:80\n", "update eno2 cidr=10.2.0.2/24", "10.1.0.9"),
        (SECOND + "  up ip link set eno1 txqueuelen 10 mtu 9000\n", "update eno1 mtu=1400", "eno1"),
        ("iface he inet6 v4tunnel\n  local 198.51.100.30\n", "update eno1 cidr=198.51.100.29/27", "198.51.100.30"),
    ],
)
def test_a_line_that_would_be_wrong_is_named_with_its_file(main, lines, call, subject):
    main.with_name("other").write_text(lines)
    with pytest.raises(InvalidInput, match=f"` in .*/other refers to {subject},"):
        difference(main, UP + "source other\n", call)


def test_a_rule_that_names_the_new_bridge_already_is_accepted(main):
    difference(main, UP + NAT.replace("eno1", "vmbr0"), TAKEOVER)
    assert main.read_text().endswith(NAT.replace("eno1", "vmbr0"))


def test_each_hotplug_member_of_a_bond_can_join_by_itself(main):
    difference(main, IFENSLAVE + "allow-hotplug eno2\niface eno2 inet manual\n", "update bond0 slaves=eno1,eno2")
    assert "bond-master bond0" in main.read_text()
    assert "ip link set dev $IFACE master bond0" in main.read_text().partition("iface eno2")[2]


def test_methods_that_ifupdown2_cannot_combine_are_refused(main):
    text = UP + "iface eno1 inet6 static\n  address 2001:db8::2/64\n"
    with pytest.raises(InvalidInput, match="ifupdown2 cannot start eno1 with the methods dhcp, static"):
        difference(main, text, "update eno1 method=dhcp", native=True)
