"""VXLAN and NAT VNets on real daemons, with containers and a VM, while the firewall drops everything that it can."""

import os
import signal

import pytest

from demo.containers import Container
from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import Refused, eventually
from lab import containers, guest
from tests.scenarios.conftest import hosts_with_libvirt
from tests.vnets import Shell

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]

SOON_S = 120
SERVE = "echo hello >/tmp/index.html; httpd -p 80 -h /tmp"


def apply(node):
    upid = node.put("/cluster/sdn")
    assert node.task_end(upid) == "OK", node.task_log(upid)


@pytest.fixture(scope="module")
def hosts():
    with hosts_with_libvirt(2) as here:
        alpha = here.first
        alpha.put("/cluster/firewall/options", enable=1, policy_out="DROP", policy_forward="DROP")
        alpha.post("/cluster/sdn/zones", zone="overlay", type="vxlan")
        alpha.post("/cluster/sdn/zones", zone="private", type="simple", dhcp="dnsmasq", nodes="alpha")
        for name, tag in (("red", 100), ("blue", 200)):
            alpha.post("/cluster/sdn/vnets", vnet=name, zone="overlay", tag=tag)
        alpha.post("/cluster/sdn/vnets", vnet="nat", zone="private")
        subnet = {"subnet": "10.1.0.0/24", "gateway": "10.1.0.1", "snat": 1, "dhcp-range": "10.1.0.50-10.1.0.99"}
        alpha.post("/cluster/sdn/vnets/nat/subnets", type="subnet", **subnet)
        apply(alpha)
        for node in here.nodes.values():
            eventually(
                "the firewall is on",
                lambda node=node: "4789" in run(node)("nft", "list table inet quire_firewall"),
                SOON_S,
            )
        try:
            yield here
        finally:
            for name in here.nodes:
                containers.stop_all(lab_of(here), name)


def run(node):
    return lambda *words: node.command(*words, timeout_s=SOON_S * 2).stdout


def container(node, vmid, nic):
    Container(node, vmid).make(net0=f"name=eth0,{nic}")
    return Shell(run(node), vmid, SOON_S)


def test_guests_on_two_nodes_share_a_vxlan_vnet_and_keep_a_connection_through_a_migration(hosts):
    alpha, beta = hosts["alpha"], hosts["beta"]
    assert alpha.get("/nodes/beta/sdn/zones") == [{"zone": "overlay", "status": "available"}]
    assert alpha.get("/nodes/beta/sdn/zones/overlay/content") == [
        {"vnet": name, "status": "available", "mtu": 1450} for name in ("blue", "red")
    ]
    guest.build(lab_of(hosts).path("alpha", f"{LOCAL}/import/mirror.raw"), "mirror.s")
    vm = Machine(alpha, 100).create(storage="shared", image="local:import/mirror.raw", net0="rtl8139,bridge=red")
    first, second = (
        container(alpha, 201, "bridge=red,ip=10.5.0.1/24"),
        container(beta, 202, "bridge=red,ip=10.5.0.2/24"),
    )
    first.await_ping("10.5.0.2")
    assert "mtu 1450" in second("ip link show eth0")

    second.connect_to_mirror()
    vm = vm.migrate(beta)
    second.await_echo()
    vm = vm.migrate(alpha)
    beta.kill()
    second.await_echo()
    beta.start_again()
    eventually("beta is back", lambda: beta.get("/nodes/beta/sdn/zones")[0]["status"] == "available", SOON_S)
    eventually("alpha is writable", lambda: vm.do("status/stop") is None, SOON_S)

    alpha.put("/nodes/alpha/lxc/201/config", net0="name=eth0,bridge=blue,ip=10.5.0.1/24")
    first.await_ping("10.5.0.1")
    assert not first.pings("10.5.0.2")


def test_a_nat_guest_gets_its_address_by_dhcp_and_is_reached_through_a_port_forward(hosts):
    alpha, beta, lab = hosts["alpha"], hosts["beta"], lab_of(hosts)
    web = container(alpha, 203, "bridge=nat,ip=manual")
    for pid, command in lab.processes("alpha").items():
        if command.startswith("dnsmasq --conf-file=/run/quire"):
            os.kill(pid, signal.SIGKILL)
    web.request_lease()
    assert "inet 10.1.0.50/24" in web("ip address")
    assert web("nslookup -type=a CT203 10.1.0.1").split()[-1] == "10.1.0.50"
    web(SERVE)

    alpha.post("/cluster/sdn/port-forwards", protocol="tcp", port=8080, vnet="nat", vmid=203, **{"target-port": 80})
    apply(alpha)
    address = alpha.get("/cluster/firewall/reach", **{"from": "beta", "to": "alpha", "dport": 8080})["dest"]

    def agree(sender, to, port, verdict):
        asked = {"from": sender, "to": to, "proto": "tcp", "dport": port}
        found = alpha.get("/cluster/firewall/reach", **asked)
        command = f"busybox nc -w 1 {found['dest']} {port} -e /bin/true && echo open"
        connect = web if sender == "203" else lambda script: run(beta)("sh", "-c", script)
        assert found["verdict"] == verdict, found
        eventually(
            f"the kernel agrees with {found}", lambda: ("open" in connect(command)) == (verdict == "ACCEPT"), SOON_S
        )

    agree("beta", "alpha", 8080, "DROP")
    alpha.post("/nodes/beta/firewall/rules", type="out", action="ACCEPT", enable=1)
    agree("beta", "alpha", 8080, "ACCEPT")
    assert run(beta)("busybox", "wget", "-qO-", f"http://{address}:8080/") == "hello\n"
    agree("203", "10.1.0.1", 53, "ACCEPT")
    agree("203", "beta", 8006, "DROP")
    alpha.post("/nodes/alpha/firewall/rules", type="forward", action="ACCEPT", source="10.1.0.0/24", enable=1)
    agree("203", "beta", 8006, "ACCEPT")
    agree("203", "10.1.0.1", 8006, "DROP")


def test_a_guest_is_refused_where_its_vnet_does_not_work(hosts):
    alpha, beta = hosts["alpha"], hosts["beta"]
    vm = Machine(alpha, 101).create(storage="shared", net0="virtio,bridge=nat", start=0)
    with pytest.raises(Refused, match="VNet nat is not available on beta. Add the node to zone private"):
        vm.do("migrate", target="beta")

    def start_failure():
        return alpha.task_end(alpha.post(f"{vm.path}/status/start"))

    alpha.post("/cluster/sdn/vnets", vnet="green", zone="overlay", tag=300)
    alpha.put(f"{vm.path}/config", net0="virtio,bridge=green")
    assert "VNet green has not been applied" in start_failure()

    apply(alpha)
    run(alpha)("ip", "link", "set", "green", "group", "default")
    eventually("the error", lambda: beta.get("/nodes/alpha/sdn/zones")[0]["status"] == "error", SOON_S)
    assert "VNet green is not available on alpha. The node already has an interface green" in start_failure()
    run(alpha)("ip", "link", "delete", "green")
    eventually("the repair", lambda: beta.get("/nodes/alpha/sdn/zones")[0]["status"] == "available", SOON_S)

    alpha.put(f"{vm.path}/config", net0="virtio,bridge=green,tag=20")
    assert "VNet green is not VLAN-aware" in start_failure()
