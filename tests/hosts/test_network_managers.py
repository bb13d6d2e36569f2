"""The adapters for the network managers against the real programs, in containers.

Bonds and VLANs need Debian's kernel: see test_host_network.py.
"""

import json
from dataclasses import dataclass

import pytest
from msgspec.structs import replace

from cluster.network.host import edits, takeover
from lab.debian_hosts.dhcp import GATEWAY
from lab.kernel import LabError, ip
from tests.hosts import adapters
from tests.hosts.adapters import addresses, expect, links
from tests.hosts.lab import both_releases

IFUPDOWN = "cluster.netconfig.ifupdown.manager:Ifupdown"
NETWORKD = "cluster.netconfig.networkd.manager:Networkd"
NETWORK_MANAGER = "cluster.netconfig.network_manager.manager:NetworkManager"
KEYFILES = "/etc/NetworkManager/system-connections"
INTERFACES = """\
source /etc/network/interfaces.d/*
auto lo
iface lo inet loopback

# The primary network interface
auto eth0
iface eth0 inet dhcp
    up ip route add 10.9.0.0/16 via 192.0.2.7 dev eth0 table 7
"""
NETPLAN = """\
network:
  version: 2
  ethernets:
    eth0:
      dhcp4: true
      routes: [{to: 10.9.0.0/16, via: 192.0.2.7, table: 7}]
      nameservers: {addresses: [192.0.2.53]}
"""
CATCH_ALL = """\
[Match]
Type=ether
Name=!eth1
[Network]
DHCP=ipv4
DNS=192.0.2.53
[Route]
Destination=10.9.0.0/16
Gateway=192.0.2.7
Table=7
"""
# As Debian's installer writes it, the profile names no interface. The client ID depends on the interface's name.
INSTALLED = """\
[connection]
id=Wired connection 1
uuid=5c1e6a0e-52c5-4f0b-9d0e-0a1b2c3d4e5f
type=802-3-ethernet
[match]
interface-name=eth0
[ipv4]
method=auto
dhcp-client-id=duid
dns=192.0.2.53;
route1=10.9.0.0/16,192.0.2.7
route1_options=table=7
[ipv6]
method=auto
"""
# udev does this on a real host. eth1 has no profile.
NO_VETHS = "[main]\nno-auto-default=eth1\n[keyfile]\nunmanaged-devices=interface-name:veth*;interface-name:peer*\n"
WITH_IFUPDOWN2 = {"/root/install": "dpkg --force-depends --purge ifupdown; dpkg --install /opt/ifupdown2/*.deb"}
DHCP_HOSTS = {
    "ifupdown": (IFUPDOWN, {"/etc/network/interfaces": INTERFACES}),
    "ifupdown2": (IFUPDOWN, {"/etc/network/interfaces": INTERFACES, **WITH_IFUPDOWN2}),
    "networkd": (NETWORKD, {"/etc/systemd/network/00-all.network": CATCH_ALL}),
    "netplan": (NETWORKD, {"/etc/netplan/50-cloud-init.yaml": NETPLAN}),
    "NetworkManager": (NETWORK_MANAGER, {f"{KEYFILES}/Wired connection 1": INSTALLED}),
    "automatic": (NETWORK_MANAGER, {}),
}
BRIDGED_HOSTS = {
    "networkd": (
        NETWORKD,
        {
            "/etc/systemd/network/br0.netdev": "[NetDev]\nName=br0\nKind=bridge\n[Bridge]\nAgeingTimeSec=77\n",
            "/etc/systemd/network/br0.network": "[Match]\nName=br0\n[Network]\nAddress=192.0.2.11/24\n",
            "/etc/systemd/network/br0.network.d/gateway.conf": "[Network]\r\nGateway = 192.0.2.1\r\n",
            "/etc/systemd/network/eth0.network": "[Match]\nName=eth0\n[Network]\nBridge=br0\n",
        },
    ),
    "NetworkManager": (
        NETWORK_MANAGER,
        {
            f"{KEYFILES}/bridge": "[connection]\nid=bridge\nuuid=0c1e6a0e-52c5-4f0b-9d0e-0a1b2c3d4e5f\ntype=bridge\n"
            "interface-name=br0\n[bridge]\nstp=false\nageing-time=77\n"
            "[ipv4]\nmethod=manual\naddress1=192.0.2.11/24,192.0.2.1\n[ipv6]\nmethod=ignore\n",
            f"{KEYFILES}/port": "[connection]\nid=port\ntype=ethernet\ninterface-name=eth0\n"
            "master=0c1e6a0e-52c5-4f0b-9d0e-0a1b2c3d4e5f\nslave-type=bridge\n",
        },
    ),
}


@dataclass
class Machine:
    host: object
    server: object
    adapter: object

    def activate(self, *calls, step="activate"):
        """Each call is (function of `edits`, interface, parameters of the API)."""
        before = after = self.adapter.read()
        for function, name, parameters in calls:
            after = takeover.with_companions(before, after, function(after, name, parameters))
        self.adapter.change = takeover.completed(before, after)
        self.adapter.step(step)

    def apply(self, *calls):
        self.activate(*calls)
        self.adapter.step("persist")

    def expect(self, **wanted):
        try:
            expect(f"the addresses are {wanted}", lambda: addresses(self.host) == wanted)
        finally:
            print(self.host.run("ip", "-brief", "address"))
        expect("the gateway answers", lambda: "ttl=" in self.host.run("ping", "-c1", "-W1", GATEWAY, check=False))

    def reboot(self):
        self.host.reboot()
        assert self.host.wait_until_booted() == "running"
        self.host.run("systemctl", "start", "network-online.target")
        assert self.host.run("systemctl", "--failed", "--no-legend") == ""

    def etc(self):
        folders = "/etc/systemd /etc/NetworkManager /etc/netplan /etc/network"
        return self.host.shell(f"find {folders} -type f -exec md5sum {{}} + | sort")

    def add_guest(self, bridge):
        self.host.shell(f"""
            ip tuntap add tap100i0 mode tap; ip link set tap100i0 master {bridge} up
            ip link add veth101i0 type veth peer name peer; ip netns add guest; ip link set peer netns guest
            ip link set veth101i0 master {bridge} up; bridge link set dev tap100i0 isolated on
            ip -n guest address add 192.0.2.50/24 dev peer; ip -n guest link set peer up
        """)
        self.bridge = links(self.host)[bridge]

    def expect_guest(self):
        found, name = links(self.host), self.bridge["ifname"]
        assert found[name]["ifindex"] == self.bridge["ifindex"]
        assert [found[port].get("master") for port in ("tap100i0", "veth101i0")] == [name, name]
        assert found["tap100i0"]["linkinfo"]["info_slave_data"]["isolated"]
        ping = ("ip", "netns", "exec", "guest", "ping", "-c1", "-W1", GATEWAY)
        expect("the guest reaches the gateway", lambda: "ttl=" in self.host.run(*ping, check=False))


@pytest.fixture
def machine(release, tmp_path, setup):
    manager, files = setup
    with adapters.container(release, tmp_path) as (host, server):
        host.shell(files.get("/root/install", ":"))
        for path, content in {**files, "/etc/NetworkManager/conf.d/lab.conf": NO_VETHS}.items():
            host.write(path, content)
        host.shell(f"find {KEYFILES} /etc/netplan -type f -exec chmod 600 {{}} +", check=False)
        if manager == IFUPDOWN:
            host.run("systemctl", "enable", "networking")
        else:
            service = "systemd-networkd" if manager == NETWORKD else "NetworkManager"
            host.run("systemctl", "enable", service, f"{service}-wait-online")
            # On a real host netplan's generator does this; it fails without udev.
            drop_in = "[Service]\nExecStartPre=-+netplan generate\n"
            host.write(f"/etc/systemd/system/{service}.service.d/lab.conf", drop_in)
        machine = Machine(host, server, adapters.Adapter(host, manager))
        machine.reboot()
        expect("the host has an address", lambda: addresses(host))
        yield machine


def hosts(setups):
    return pytest.mark.parametrize("setup", setups.values(), ids=setups)


def lease(machine):
    (address,) = addresses(machine.host)["eth0"]
    machine.server.reserve(address)
    return [address]


def routes(host, table):
    return [(each["dst"], each["dev"]) for each in json.loads(host.run("ip", "-json", "route", "show", "table", table))]


BRIDGE_ETH0 = (edits.create, "vmbr0", {"type": "bridge", "bridge_ports": "eth0", "take-over": "1"})


@both_releases
@hosts(DHCP_HOSTS)
def test_a_bridge_takes_over_a_dhcp_nic_and_gives_it_back(machine, setup):
    host, leased, etc, before = machine.host, lease(machine), machine.etc(), machine.adapter.read()
    extras = [("10.9.0.0/16", "vmbr0")] if setup[1] else None

    machine.activate(BRIDGE_ETH0)
    machine.expect(vmbr0=leased)
    assert links(host)["vmbr0"]["address"] == before["eth0"].mac
    for _ in range(2):
        machine.adapter.step("deactivate")
    machine.expect(eth0=leased)
    assert "vmbr0" not in links(host)
    assert (machine.etc(), machine.adapter.read()) == (etc, before)

    machine.apply(BRIDGE_ETH0)
    machine.expect(vmbr0=leased)
    wanted = machine.adapter.change.after
    assert machine.adapter.read() == wanted | {"vmbr0": replace(wanted["vmbr0"], addresses_from="")}
    machine.reboot()
    machine.expect(vmbr0=leased)
    if extras:
        assert routes(host, "7") == extras
    if extras and setup[0] != IFUPDOWN:  # which has no DNS settings of its own
        assert machine.adapter.read()["vmbr0"].ipv4.dns_servers == ("192.0.2.53",)

    machine.adapter.step("restore")
    machine.expect(eth0=leased)
    assert machine.etc() == etc

    machine.apply(BRIDGE_ETH0)
    machine.expect(vmbr0=leased)
    machine.apply((edits.delete, "vmbr0", {"take-over": "1"}))
    machine.expect(eth0=leased)
    machine.reboot()
    machine.expect(eth0=leased)
    assert "vmbr0" not in links(host)


@both_releases
@hosts(BRIDGED_HOSTS)
def test_the_administrators_bridge_keeps_its_guests_and_settings(machine):
    host, etc = machine.host, machine.etc()
    before = machine.adapter.read()
    assert (before["br0"].ports, before["br0"].ipv4.gateway) == (("eth0",), GATEWAY)
    machine.add_guest("br0")
    settings = {"cidr": "192.0.2.12/24", "cidr6": "2001:db8::12/64", "gateway6": "2001:db8::1", "mtu": "1400"}
    change = (edits.update, "br0", settings | {"bridge_ports": "eth1", "comments": "Uplink\\\n[ü] 100%\n"})

    machine.activate(change)
    machine.expect(br0=["192.0.2.12"])
    machine.expect_guest()
    machine.adapter.step("deactivate")
    machine.expect(br0=["192.0.2.11"])
    machine.expect_guest()
    found = links(host)
    assert (found["br0"]["mtu"], found["eth0"].get("master"), found["eth1"].get("master")) == (1500, "br0", None)
    assert (machine.etc(), addresses(host, "inet6")) == (etc, {})

    machine.apply(change)
    machine.expect(br0=["192.0.2.12"])
    machine.expect_guest()
    machine.reboot()
    machine.expect(br0=["192.0.2.12"])
    assert machine.adapter.read()["br0"] == machine.adapter.change.after["br0"]
    found = links(host)
    assert (found["br0"]["mtu"], found["eth0"].get("master"), found["eth1"].get("master")) == (1400, None, "br0")
    assert found["br0"]["linkinfo"]["info_data"]["ageing_time"] == 7700
    assert addresses(host, "inet6") == {"br0": ["2001:db8::12"]}
    expect("the IPv6 gateway is set", lambda: "via 2001:db8::1 " in host.run("ip", "-6", "route", "show", "default"))

    delete = (edits.delete, "br0", {"take-over": "1"})
    machine.activate(delete)
    machine.expect(eth1=["192.0.2.12"])
    machine.adapter.step("deactivate")
    machine.expect(br0=["192.0.2.12"])
    machine.apply(delete)
    machine.reboot()
    machine.expect(eth1=["192.0.2.12"])
    assert "br0" not in links(host)


@both_releases
@hosts({name: DHCP_HOSTS[name] for name in ("ifupdown", "netplan", "NetworkManager")})
def test_other_changes_leave_the_lease_alone_and_a_reboot_undoes_a_trial(machine):
    host, leased = machine.host, lease(machine)
    log = machine.server.log()

    machine.apply(
        (edits.create, "vmbr1", {"type": "bridge", "cidr": "10.1.0.1/24", "autostart": "1"}),
        (edits.create, "vmbr2", {"type": "bridge"}),
        (edits.update, "eth1", {"cidr": "10.2.0.1/24", "mtu": "9000", "autostart": "1"}),
        (edits.update, "eth0", {"comments": "Uplink"}),
    )
    wanted = {"eth0": leased, "eth1": ["10.2.0.1"], "vmbr1": ["10.1.0.1"]}
    machine.expect(**wanted)
    assert machine.server.log() == log
    wanted_layout = machine.adapter.change.after  # the kernel chooses the MAC address of a bridge without ports
    assert {
        name: replace(each, mac=wanted_layout[name].mac) for name, each in machine.adapter.read().items()
    } == wanted_layout

    machine.activate(BRIDGE_ETH0, (edits.delete, "eth1", {}), (edits.delete, "vmbr2", {}))
    machine.expect(vmbr0=leased, vmbr1=["10.1.0.1"])
    machine.reboot()
    machine.expect(**wanted)
    assert links(host)["eth1"]["mtu"] == 9000
    assert not machine.adapter.read()["vmbr2"].autostart


@both_releases
@hosts({"networkd": DHCP_HOSTS["networkd"]})
def test_a_catch_all_file_does_not_get_the_interfaces_of_guests(machine):
    host, leased = machine.host, lease(machine)
    exclude = "import asyncio, cluster.netconfig.networkd.guests as guests; asyncio.run(guests.exclude(['office']))"
    host.run("env", "PYTHONPATH=/opt/quire:/opt/libraries", "python3", "-Bc", exclude)
    machine.apply(BRIDGE_ETH0)
    machine.expect(vmbr0=leased)
    machine.add_guest("vmbr0")
    host.shell("ip link add office group 8006 type veth peer name veth9i0; ip link set office master vmbr0 up")

    machine.apply((edits.update, "vmbr0", {"mtu": "1400"}))
    host.run("systemctl", "restart", "systemd-networkd")

    machine.expect(vmbr0=leased)
    machine.expect_guest()
    assert links(host)["office"]["master"] == "vmbr0"


@both_releases
@hosts({"ifupdown2": DHCP_HOSTS["ifupdown2"]})
def test_ifreload_keeps_the_lease_and_the_guests(machine):
    leased = lease(machine)
    assert json.loads(machine.adapter.step("name")) == "ifupdown2"
    machine.apply(BRIDGE_ETH0)
    machine.expect(vmbr0=leased)
    assert routes(machine.host, "7") == [("10.9.0.0/16", "vmbr0")]
    machine.add_guest("vmbr0")

    machine.host.run("mkdir", "-p", "/etc/iproute2/rt_tables.d")  # Debian 13 lacks it, and ifreload fails without it
    machine.host.run("ifreload", "-a")

    machine.expect(vmbr0=leased)
    machine.expect_guest()


@both_releases
@hosts({name: DHCP_HOSTS[name] for name in ("ifupdown", "ifupdown2")})
def test_a_dhcp_client_that_cannot_start_is_an_error_and_the_rollback_restores_the_lease(machine):
    host, leased = machine.host, lease(machine)
    host.shell("""
        client=$(command -v dhclient || command -v dhcpcd); mv $client /root/client
        printf '#!/bin/sh\\n[ "$1" != --exit ] || exec /root/client "$@"; echo broken library; exit 1\\n' >$client
        chmod 755 $client
    """)

    with pytest.raises(LabError, match="The DHCP client of vmbr0 did not start: .*broken library"):
        machine.activate(BRIDGE_ETH0)
    with pytest.raises(LabError, match="The DHCP client of eth0 did not start"):
        machine.adapter.step("deactivate")

    machine.expect(eth0=leased)
    assert ("default", "eth0") in routes(host, "main")
    assert routes(host, "7") == [("10.9.0.0/16", "eth0")]


@both_releases
@hosts({name: each for name, each in DHCP_HOSTS.items() if name != "automatic"})
def test_guests_are_reachable_in_the_routed_layouts_of_hosting_providers(machine):
    """The provider routes 203.0.113.5 and an IPv6 subnet to the host, and looks for 192.0.2.77 with ARP."""
    host, (own,) = machine.host, lease(machine)
    host.write("/usr/lib/python3/dist-packages/lab.pth", "/opt/libraries\n")  # for the rollback service
    # eth1 is in the same network, and must not answer eth0's address conflict probes for the bridge.
    ip("address", "add", "2001:db8:ff::1/128", "dev", "lan", "nodad")
    ip("route", "add", "2001:db8:151::2", "dev", "lan")
    ip("route", "add", "2001:db8:151::/64", "via", "2001:db8:151::2")
    ip("route", "add", "203.0.113.5", "via", own)
    uplink = {"cidr6": "2001:db8:151::2/128", "gateway6": "2001:db8:ff::1", "proxy-arp": "1"}
    bridge = {"type": "bridge", "autostart": "1", "cidr": f"{own}/32", "cidr6": "2001:db8:151::2/64"}
    bridge |= {"routed-cidrs": "203.0.113.5 192.0.2.77", "forwarding": "1"}
    calls = (edits.update, "eth0", uplink), (edits.create, "vmbr0", bridge)

    def expect_routing():
        host.shell(f"""
            ip netns add guest; ip link add veth101i0 type veth peer name peer netns guest
            ip link set veth101i0 master vmbr0 up; ip -n guest link set peer up
            for address in 203.0.113.5 192.0.2.77 2001:db8:151::9/64; do ip -n guest address add $address dev peer; done
            ip -n guest route add default via {own} dev peer onlink; ip -n guest route add default via 2001:db8:151::2
        """)
        ip("neighbour", "flush", "dev", "lan")
        for source, target in (
            ("203.0.113.5", GATEWAY),
            ("192.0.2.77", GATEWAY),
            ("2001:db8:151::9", "2001:db8:ff::1"),
        ):
            ping = f"ip netns exec guest ping -c1 -W2 -I {source} {target}"
            expect(f"{source} gets a reply", lambda ping=ping: "ttl=" in host.shell(ping, check=False))

    sysctls = "cd /proc/sys/net; cat ipv4/ip_forward ipv6/conf/all/forwarding ipv4/conf/eth0/proxy_arp"
    host.run("sysctl", "net.ipv4.ip_forward=0")  # a new namespace inherits this machine's setting
    with pytest.raises(LabError, match="not confirmed in time"):
        machine.activate(*calls, step="unconfirmed")
    assert host.shell(sysctls).split() == ["0", "0", "0"]

    machine.expect(eth0=[own])
    machine.activate(*calls, step="transaction")
    expect_routing()
    machine.reboot()
    machine.expect(eth0=[own], vmbr0=[own])
    expect_routing()
    found = machine.adapter.read()
    assert (found["vmbr0"].forwarding, found["eth0"].proxy_arp) == (True, True)
