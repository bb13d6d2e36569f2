"""An edit changes only the lines that it concerns, and is refused if it would break another line."""

import difflib

import pytest

from cluster.errors import InvalidInput
from tests.netconfig.examples import change, read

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


@pytest.mark.parametrize(
    "hook", ["for nic in eno1 eno2; do ethtool -K $nic gro off; done", "ip link property add dev eno1 altname wan"]
)
def test_a_hardware_hook_in_another_stanza_does_not_block_a_takeover(main, hook):
    assert not any(hook in line for line in difference(main, f"{UP}{SECOND}  up {hook}\n", TAKEOVER))


def test_a_firewall_rule_in_a_loop_blocks_a_takeover(main):
    with pytest.raises(InvalidInput, match="refers to eno1"):
        difference(main, f"{UP}  up for nic in eno1 eno2; do iptables -A INPUT -i $nic -j DROP; done\n", TAKEOVER)


@pytest.mark.parametrize("stanza", ["iface eno1 inet6 dhcp\n  autoconf 1\n", "iface eno1 inet6 auto\n  accept_ra 1\n"])
def test_ifup_keeps_accepting_router_advertisements_on_a_host_that_forwards(main, stanza):
    bridge = "create vmbr0 type=bridge autostart=1 cidr6=2001:db8:1::1/64"
    assert "+  accept_ra 2" not in difference(main, UP + stanza, bridge)
    assert "+  accept_ra 2" in difference(main, UP + stanza, f"{bridge} forwarding=1")


def test_ifupdown2_gets_native_options_for_a_whole_stack_of_hooks(main):
    main.write_text(UP)
    change(main, "create bond0 type=bond slaves=eno1 bond_mode=active-backup take-over=1")
    change(main, "create vmbr0 type=bridge bridge_ports=bond0 take-over=1 bridge_vlan_aware=1")
    change(main, "create vlan7 type=vlan vlan-raw-device=vmbr0 autostart=1", "create vmbr9 type=bridge")

    change(main, "create vmbr0.5 type=vlan autostart=1", native=True)

    lines = [line.strip() for line in main.read_text().splitlines()]
    assert {"bond-slaves eno1", "bond-mode active-backup", "bridge-ports bond0", "vlan-id 7"} <= {*lines}
    assert sum("pre-up" in line for line in lines) == 1  # that of vmbr9


def test_an_existing_auto_stanza_does_not_block_ipv4_changes_under_ifupdown2(main):
    found = difference(main, UP + "iface eno1 inet6 auto\n", "update eno1 cidr=198.51.100.29/27", native=True)
    assert found == ["-  address 198.51.100.30/27", "+  address 198.51.100.29/27"]


def test_the_mode_of_a_bond_counts_only_in_its_own_stanza(main):
    text = IFENSLAVE.replace("  bond_mode 1\n", "").replace("auto bond0", "  bond-mode active-backup\nauto bond0")
    assert "+  bond-mode active-backup" in difference(main, text, "update bond0 bond_mode=active-backup")


def test_a_removed_member_is_no_longer_the_active_one(main):
    text = IFENSLAVE + "  bond-active-slave eno1\n"
    assert "-  bond-active-slave eno1" in difference(main, text, "update bond0 slaves=eno2")
