"""VLAN tags and VLAN zones as seen on the wire, Quire's bridge under ifupdown, and the firewall on NAT bridges."""

import itertools
import json
import socket
import subprocess

import pytest

from demo.visitor import Refused
from lab import containers
from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.node import WAIT_S, Node, wait_for
from tests.hosts.vlans import ARP, BEACON, MAC0, MAC1, SELF_TAGGED_BEACON, create_bridge_by_hand, expect, vlans
from tests.vnets import TEMPLATE, Shell

NIC0, NIC1 = f"rtl8139={MAC0},bridge=vmbr0", f"rtl8139={MAC1},bridge=vmbr0"
UNTAGGED = ()
# In VLAN 20, from 10.20.0.9 for 10.20.0.2.
TAGGED_ARP_REQUEST = bytes.fromhex(
    "ffffffffffff 020000000009 8100 0014 0806 0001 0800 0604 0001 020000000009 0a140009 000000000000 0a140002"
)


def history(capture, mac, kind=BEACON):
    return [ids for ids, _ in itertools.groupby(vlans(capture, mac, kind))]


def add_bridge(node):
    node.api.post(f"/nodes/{node.name}/bridges", bridge="vmbr0", port="eth0", timeout=600)
    node.api.post(f"/nodes/{node.name}/bridges/vmbr0/confirm")


@pytest.fixture
def node(lab):
    """A standalone node with the bridge vmbr0 on eth0."""
    return lab.restore_nodes("bridged", [lab.hosts["alpha"]], lambda: add_bridge(lab.node()))[0]


def enable_firewall(node, guest):
    node.api.put(f"/nodes/{node.name}/{guest}/firewall/options", enable=1)
    node.api.put("/cluster/firewall/options", enable=1)
    wait_for("the firewall is loaded", lambda: "chain guest_" in node.run("nft", "list", "ruleset"))
    assert "ibrname" in node.run("nft", "list", "ruleset"), "bridges do not track connections themselves"


def change(node, **settings):
    """Change VM 100, and return the keys that stay pending."""
    node.api.put(f"/nodes/{node.name}/qemu/100/config", **settings)
    return [row["key"] for row in node.api.get(f"/nodes/{node.name}/qemu/100/pending") if "pending" in row]


def addresses(node, interface):
    (link,) = json.loads(node.run("ip", "-json", "address", "show", "dev", interface))
    return [each["local"] for each in link["addr_info"] if each["scope"] == "global"]


@both_releases
def test_a_vm_with_a_tag_sends_tagged_frames_and_never_others(node):
    node.create_vm(100, "beacon.s", net0=f"{NIC0},tag=20,firewall=1")
    with node.capture() as wire:
        node.task("/qemu/100/status/start")
        expect(wire, MAC0, 20)

        enable_firewall(node, "qemu/100")
        assert change(node, net0=f"{NIC0},tag=30,firewall=1", net1=f"{NIC1},tag=40") == []
        expect(wire, MAC0, 30)
        expect(wire, MAC1, 40)

        node.task("/qemu/100/status/suspend", todisk=1)
        node.run("ip", "link", "delete", "group", "8006")  # as a reboot does
        node.task("/qemu/100/status/start")
        expect(wire, MAC0, 30)

        node.shell("ip link add link eth0 name eth0.50 type vlan id 50")
        assert change(node, net0=f"{NIC0},tag=50", net1=f"{NIC1},tag=41,trunks=60") == ["net0", "net1"]
        node.shell("ip link delete eth0.50")

        node.shell("bridge vlan add dev eth0 vid 2-99; ip link set vmbr0 type bridge vlan_filtering 1")
        expect(wire, MAC0, 30)
        assert vlans(wire, MAC0, SELF_TAGGED_BEACON) == vlans(wire, MAC1, SELF_TAGGED_BEACON) == []
        assert change(node, net0=f"{NIC0},tag=21", net1=f"{NIC1},tag=41,trunks=55-65") == []
        expect(wire, MAC0, 21)
        expect(wire, MAC1, 41)
        expect(wire, MAC1, 60, kind=SELF_TAGGED_BEACON)

        node.run("systemctl", "restart", "libvirtd")  # which attaches every tap to the bridge that it has recorded
        node.run("virsh", "domstate", "quire-100")
        expect(wire, MAC0, 21)
        assert history(wire, MAC0, None) == [(20,), (30,), (21,)]
        assert history(wire, MAC1) == [(40,), (41,)]
    assert node.apparmor_denials() == []


@pytest.fixture
def no_forwarding():
    """The switch drops the VM's frames, so that a host's cable shows only those that this host sends."""
    chain = f"chain forward {{ type filter hook forward priority 0; ether saddr {MAC0} drop; }}"
    subprocess.run(["nft", f"table bridge beacon {{ {chain}; }}"], check=True, timeout=60)
    yield
    subprocess.run(["nft", "delete table bridge beacon"], check=True, timeout=60)


def test_a_vm_is_tagged_on_the_target_of_a_migration_even_if_the_previous_release_started_it(lab, no_forwarding):
    alpha, beta = lab.cluster(2)
    in_parallel(add_bridge, [alpha, beta])
    alpha.create_vm(100, "beacon.s", net0=NIC0)
    with alpha.capture() as first, beta.capture() as second:
        alpha.task("/qemu/100/status/start")
        # Release 0.2.0 passed the tag to libvirt, where it has no effect on a bridge that does not filter.
        alpha.shell("""
            virsh dumpxml quire-100 --xpath //interface | sed "s|</interface>|<vlan><tag id='20'/></vlan>&|" >nic.xml
            virsh update-device quire-100 nic.xml --live
            sed '/^net0:/s/$/,tag=20/' /etc/pve/qemu-server/100.conf >100.conf
            cat 100.conf >/etc/pve/qemu-server/100.conf
        """)
        expect(first, MAC0, *UNTAGGED)

        migration = {"online": 1, "with-local-disks": 1}
        beta.shell("ip link add link eth0 name eth0.20 type vlan id 20")
        with pytest.raises(Refused, match=r"beta: net0: VLAN 20 does not reach vmbr0"):
            alpha.task("/qemu/100/migrate", target="beta", **migration)
        beta.shell("ip link delete eth0.20")

        alpha.task("/qemu/100/migrate", target="beta", **migration)
        expect(second, MAC0, 20)
        assert history(second, MAC0, None) == [(20,)]
    with alpha.capture() as wire:
        beta.task("/qemu/100/migrate", target="alpha", **migration)
        expect(wire, MAC0, 20)
        assert history(wire, MAC0, None) == [(20,)]


def test_guests_on_two_nodes_share_a_vlan_zone_and_keep_a_connection_through_a_migration(lab, tmp_path):
    alpha, beta = nodes = lab.cluster(2)
    create_bridge_by_hand(alpha, filtering=0)
    create_bridge_by_hand(beta, filtering=1)
    api = alpha.api
    api.post("/cluster/sdn/zones", zone="vlans", type="vlan", bridge="vmbr0")
    api.post("/cluster/sdn/zones", zone="overlay", type="vxlan")
    api.post("/cluster/sdn/zones", zone="private", type="simple", dhcp="dnsmasq")
    for name, tag in (("red", 20), ("blue", 30)):
        api.post("/cluster/sdn/vnets", vnet=name, zone="vlans", tag=tag)
    api.post("/cluster/sdn/vnets", vnet="trunk", zone="overlay", tag=100, vlanaware=1)
    api.post("/cluster/sdn/vnets", vnet="nat", zone="private")
    subnet = {"subnet": "10.1.0.0/24", "gateway": "10.1.0.1", "snat": 1, "dhcp-range": "10.1.0.50-10.1.0.99"}
    api.post("/cluster/sdn/vnets/nat/subnets", type="subnet", **subnet)
    alpha.finish(api.put("/cluster/sdn"))

    def start_container(node):
        number = nodes.index(node) + 1
        node.write("/var/lib/vz/template/cache/busybox.tar.zst", template.read_bytes())
        nics = {
            "net0": "name=eth0,bridge=nat,ip=manual",
            "net1": f"name=eth1,bridge=red,ip=10.5.0.{number}/24,hwaddr=BC:24:11:00:01:0{number}",
            "net2": f"name=eth2,bridge=trunk,tag=7,ip=10.7.0.{number}/24",
            # The same subnet in two VLANs, and a tag on the host's bridge in the VLAN of a VNet.
            "net3": f"name=eth3,{('bridge=blue', 'bridge=red')[number - 1]},ip=10.6.0.{number}/24",
            "net4": f"name=eth4,{('bridge=blue', 'bridge=vmbr0,tag=30')[number - 1]},ip=10.8.0.{number}/24",
        }
        node.task("/lxc", vmid=200 + number, ostemplate=TEMPLATE, rootfs="local:0.0625", memory=64, start=1, **nics)
        shell = Shell(node.run, 200 + number, WAIT_S)
        shell("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")  # each NIC answers only for its own address
        return shell

    containers.build_template(template := tmp_path / "busybox.tar.zst")
    first, second = in_parallel(start_container, nodes)
    with alpha.capture() as wire:
        for address in ("10.5.0.2", "10.7.0.2", "10.8.0.2"):
            first.await_ping(address)
        assert not first.pings("10.6.0.2")
        assert history(wire, "BC:24:11:00:01:01", None) == [(20,)]

    alpha.create_vm(100, "mirror.s", net0=f"rtl8139={MAC0},bridge=red")
    alpha.task("/qemu/100/status/start")
    first.connect_to_mirror()
    in_parallel(Node.set_clock, nodes)
    alpha.task("/qemu/100/migrate", target="beta", online=1, **{"with-local-disks": 1})
    first.await_echo()

    api.put("/cluster/sdn/vnets/red", tag=21)
    alpha.finish(api.put("/cluster/sdn"))
    with beta.capture() as wire:
        first.await_echo()
        assert history(wire, MAC0, None) == [(21,)]

    create_bridge_by_hand(beta, filtering=1)
    first.await_echo()
    first.await_ping("10.8.0.2")

    beta.run("systemctl", "stop", "quire-node")
    second.request_lease()
    assert "inet 10.1.0.5" in second("ip address show eth0")
    second.await_ping("192.0.2.1")
    assert alpha.apparmor_denials() == beta.apparmor_denials() == []


@both_releases
def test_a_filtered_container_works_in_a_vlan_and_on_the_nat_bridges(node):
    node.shell("""
        ip link add link vmbr0 name vmbr0.20 up type vlan id 20
        ip address add 10.20.0.1/24 dev vmbr0.20
        echo '203.0.113.5 example.test' >>/etc/hosts
        virsh net-info default | grep -q 'Active: *yes' || virsh net-start default
        kill -HUP "$(cat /run/lxc/dnsmasq.pid)"
    """)
    node.create_container(
        200,
        net0=f"name=eth0,bridge=vmbr0,hwaddr={MAC0},tag=20,ip=10.20.0.2/24,firewall=1",
        net1="name=eth1,bridge=lxcbr0,ip=dhcp,firewall=1",
        net2="name=eth2,bridge=virbr0,ip=dhcp,firewall=1",
    )
    enable_firewall(node, "lxc/200")
    node.api.post("/nodes/alpha/firewall/rules", type="in", action="ACCEPT", source="10.20.0.2", enable=1)

    def inside(script):
        return node.run("lxc-attach", "-n", "200", "--", "bash", "-c", f"{{ {script}; }} 2>&1", check=False)

    with node.capture() as wire:
        node.task("/lxc/200/status/start")
        for lease in ("inet 10.0.3.", "inet 192.168.122."):
            wait_for(f"a lease like {lease}", lambda lease=lease: lease in inside("ip -4 address"), 600)
        assert "203.0.113.5" in inside("echo nameserver 10.0.3.1 >/etc/resolv.conf; getent ahostsv4 example.test")
        assert inside("timeout 10 bash -c ': </dev/tcp/192.168.122.1/53' && echo open") == "open\n"
        assert inside("timeout 3 bash -c ': </dev/tcp/10.0.3.1/8006' || echo closed") == "closed\n"
        assert "Connection refused" in inside("timeout 10 bash -c ': </dev/tcp/10.20.0.1/9'")

        seen = len(vlans(wire, MAC0, ARP))
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as switch:
            switch.sendto(TAGGED_ARP_REQUEST, ("lan", 0))
        wait_for("the container answers a tagged ARP request", lambda: len(vlans(wire, MAC0, ARP)) > seen, 300)
        assert history(wire, MAC0, None) == [(20,)]
    bridges = {row["iface"]: row.get("nat", 0) for row in node.api.get("/nodes/alpha/network", type="bridge")}
    assert bridges == {"lxcbr0": 1, "virbr0": 1, "vmbr0": 0}


@both_releases
def test_a_node_and_its_guests_are_reachable_again_after_a_restart_of_networking(node):
    node.create_vm(100, "beacon.s", net0=NIC0, net1=f"{NIC1},tag=20")
    node.task("/qemu/100/status/start")

    node.run("systemctl", "restart", "networking")  # which deletes the bridge and creates it again

    assert (addresses(node, "eth0"), addresses(node, "vmbr0")) == ([], [node.address])
    node.wait_for_api()
    with node.capture() as wire:
        expect(wire, MAC0, *UNTAGGED)
        expect(wire, MAC1, 20)
    assert node.failed_units() == []
