"""Which SDN settings are refused, and the networks and permissions that follow from the others."""

from ipaddress import ip_network

from cluster.network.sdn import access, files, support
from cluster.network.sdn.applied import resolve
from cluster.network.sdn.guests import Guest, GuestNic
from cluster.network.sdn.model import Subnet, Vnet, Zone
from cluster.network.sdn.usage import Usage, conflicts
from cluster.network.sdn.validation import Host, Hosts, problems
from cluster.network.sdn.values import faults_of

SUBNET = "subnet lab-10.1.0.0-24"
BASE = f"""simple lab dhcp=dnsmasq; vlan tags bridge=vmbr0; vxlan over; vnet nat zone=lab; vnet red zone=tags tag=20;
    vnet blue zone=over tag=20; {SUBNET} vnet=nat gateway=10.1.0.1"""
KINDS = {"vnet": "vnets", "subnet": "subnets", "forward": "port-forwards"}
HOSTS = Hosts({"a": Host(frozenset({"eno1"}), ((ip_network("10.9.0.0/24"), "eno1"),)), "b": Host()})


def config(changes):
    """`TYPE ID KEY=VALUE ...; ...` adds to BASE. An empty value deletes the setting."""
    found = files.Config()
    for type_, name, *pairs in map(str.split, f"{BASE}; {changes}".split(";")):
        objects = found.of(KINDS.get(type_, "zones"))
        merged = objects.get(name, {"type": type_}) | dict(each.split("=") for each in pairs)
        objects[name] = {key: value for key, value in merged.items() if value}
    return found


def test_the_limits_of_numbers():
    limits = {"mtu": (576, 65520), "tag": (1, 2**24 - 1), "target-port": (1, 65535), "vmid": (100, 999_999_999)}
    for key, (low, high) in limits.items():
        assert [each for each in (low - 1, low, high, high + 1) if not faults_of({key: str(each)})] == [low, high]


def test_the_setting_at_fault_is_named():
    """A question mark stands for a warning."""
    other = "vnet two zone=far; subnet far-10.1.0.0-25 vnet=two gateway=10.1.0.2"
    for changes, expected in {
        "vnet red tag=4094; vnet blue tag=4095": "", "vnet red tag=4095": "tag", "vnet blue tag=": "tag",
        "vnet nat tag=5": "tag?", "vnet red vlanaware=1": "vlanaware", "vnet nat vlanaware=1": "vlanaware",
        "vnet eno1 zone=lab": "vnet", "vnet br0v5 zone=lab": "vnet", "vnet two zone=gone": "zone",
        "vlan tags bridge=nat": "bridge", "vxlan over peers=10.0.0.1,fd00::1": "peers",
        "vlan far bridge=vmbr1; vnet two zone=far tag=20": "", "vxlan far; vnet two zone=far tag=20": "tag tag",
        "vlan far bridge=vmbr0; vnet two zone=far tag=20": "tag? tag?",
        f"simple far; {other}": "subnet subnet", f"simple far nodes=a; simple lab nodes=b; {other}": "",
        "subnet lab-10.9.0.0-16 vnet=nat gateway=10.9.1.1": "subnet", "subnet lab-10.9.0.0-16 vnet=nat": "",
        "subnet lab-169.254.0.0-24 vnet=nat": "subnet", "subnet lab-10.2.0.0-24 vnet=red": "vnet",
        f"{SUBNET} gateway=10.1.0.255": "gateway", f"{SUBNET} gateway=10.1.0.0": "gateway",
        f"{SUBNET} dhcp-range=10.1.0.9-10.1.0.8": "dhcp-range", f"{SUBNET} dhcp-dns-server=::1": "dhcp-dns-server?",
        f"{SUBNET} gateway= snat=1": "snat?", f"{SUBNET} dhcp-range=10.1.0.9-10.1.0.255": "dhcp-range?",
        "subnet lab-fd00::-63 vnet=nat gateway=fd00::1 dhcp-range=fd00::5-fd00::9": "dhcp-range?",
        "subnet lab-fd00::-64 vnet=nat gateway=fd00::1 dhcp-range=fd00::5-fd00::9": "",
        "forward udp-4789 vnet=nat vmid=100": "port", "forward tcp-4789 vnet=nat vmid=100": "",
        "forward tcp-65536 vnet=nat vmid=100": "port", "forward tcp-65535 vnet=red vmid=100": "vnet",
        "forward tcp-80 vnet=nat": "vmid", "forward tcp-80 vnet=nat target-address=10.1.0.1": "target-address",
    }.items():  # fmt: skip
        found = [each.key + "?" * each.is_warning for each in problems(config(changes), HOSTS)]
        assert found + [f"{key}?" for _, _, key, _ in support.warnings(config(changes))] == expected.split(), changes


def test_settings_reach_the_networks_through_the_running_config():
    pending = config(
        f"""vxlan over nodes=a,b mtu=1400 peers=10.0.0.1 vxlan-port=4790; vnet blue vlanaware=1 alias=Blue;
        vnet red isolate-ports=1 tag=4094; vnet bad zone=tags tag=4095;
        {SUBNET} snat=1 dhcp-range=10.1.0.0-10.1.0.255 dhcp-dns-server=10.0.0.53"""
    )
    running = files.parse_running(files.render_running(files.Running(7, pending)))
    over = Zone("over", "vxlan", frozenset("ab"), 1400, peers=("10.0.0.1",), vxlan_port=4790)
    subnet = Subnet("10.1.0.0/24", "10.1.0.1", True, (("10.1.0.1", "10.1.0.254"),), "10.0.0.53")
    assert resolve(running.config).vnets == {
        "blue": Vnet("blue", over, 20, "Blue", vlan_aware=True),
        "nat": Vnet("nat", Zone("lab", "simple", dhcp=True), subnets=(subnet,)),
        "red": Vnet("red", Zone("tags", "vlan", bridge="vmbr0"), 4094, isolate_ports=True),
    }


def test_a_zone_stays_on_the_nodes_of_its_guests_and_follows_a_renamed_node():
    usage = Usage({100: ("a", Guest((GuestNic("net0", "red", ""),)))}, ())
    for nodes, keys in (("a", []), ("b", ["nodes"])):
        assert [each.key for each in conflicts(config("vlan tags"), config(f"vlan tags nodes={nodes}"), usage)] == keys
    for nodes, name, expected in (("a,ab", "c", "ab,c"), ("a,b", "", "b"), ("a", "", "a")):
        data = files.with_renamed_node("sdn/zones.cfg", f"simple: lab\n\tnodes {nodes}\n".encode(), "a", name)
        assert files.parse_objects(data)["lab"]["nodes"] == expected


def test_permissions_cover_every_trunk_and_an_unreadable_setting_restricts():
    assert access.paths_of("b", 0, [(7, 9), (5, 7)], {"b/5", "b/9", "b/10"}) == ["b", "b/6", "b/5", "b/9"]
    for value, expected in ((b"0", False), (b"1", True), (b"perhaps", True)):
        assert access.bridges_are_restricted({files.ACCESS: b"restrict-bridges: " + value}.get) == expected
