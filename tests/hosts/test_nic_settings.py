"""A running guest's tag, trunks, MTU and rate limit, as seen on the wire. test_network.py has the tags of VMs."""

import json
import time

import pytest

from lab import containers
from lab.debian_hosts.host import frames
from tests.hosts.lab import both_releases
from tests.hosts.node import WAIT_S, wait_for
from tests.hosts.vlans import ARP, MAC0, create_bridge_by_hand, expect, vlans
from tests.vnets import TEMPLATE, Shell

MIB = 1 << 20
FLOOD = """
import socket
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as port:
    for _ in range(3000):
        port.sendto(bytes.fromhex("ffffffffffff 020000000009 88b7") + bytes(1400), ("vmbr0", 0))
"""


@pytest.fixture
def node(lab):
    node = lab.node()
    create_bridge_by_hand(node, filtering=1)
    return node


def link(node, name):
    return json.loads(node.run("ip", "-json", "-statistics", "link", "show", "dev", name))[0]


def bytes_to_guest(node, port):
    """Of 4 MiB that the host sends, and the most that a limit of 0.01 MiB/s with its burst of 1 MiB allows."""
    before, began_s = link(node, port)["stats64"]["tx"], time.monotonic()
    node.run("python3", "-IS", "-c", FLOOD)
    after = link(node, port)["stats64"]["tx"]
    passed = after["bytes"] - before["bytes"] + 1414 * (after["dropped"] - before["dropped"])  # a full tap drops
    return passed, MIB * (1.1 + 0.01 * (time.monotonic() - began_s))


@both_releases
def test_a_running_containers_nic_changes(node, tmp_path):
    containers.build_template(template := tmp_path / "busybox.tar.zst")
    node.write("/var/lib/vz/template/cache/busybox.tar.zst", template.read_bytes())
    nic = f"name=eth0,bridge=vmbr0,hwaddr={MAC0},ip=192.0.2.50/24"
    node.task("/lxc", vmid=200, ostemplate=TEMPLATE, rootfs="local:0.0625", memory=64, start=1, net0=f"{nic},tag=20")
    shell = Shell(node.run, 200, WAIT_S)

    def change(options):
        node.api.put("/nodes/alpha/lxc/200/config", net0=f"{nic},{options}")
        assert not [row for row in node.api.get("/nodes/alpha/lxc/200/pending") if "pending" in row]

    def largest_frames(wire):
        return [frame for frame in frames(wire) if frame[6:12].hex(":") == MAC0.lower() and len(frame) > 1300]

    shell.start("while :; do arping -c 1 -I eth0 192.0.2.99; sleep 1; done")
    with node.capture() as wire:
        expect(wire, MAC0, 20, kind=ARP)
        change("tag=30")
        expect(wire, MAC0, 30, kind=ARP)

        change("trunks=40-49")
        shell("for id in 45 55; do vconfig add eth0 $id; ip link set eth0.$id up; done")
        shell("for id in 55 45; do arping -D -c 2 -I eth0.$id 192.0.2.99; done")
        wait_for("a frame in VLAN 45", lambda: (45,) in vlans(wire, MAC0, ARP), 300)
        assert (55,) not in vlans(wire, MAC0, None)

        change("mtu=1400,rate=0.01")
        shell.await_ping("192.0.2.1")
        began_s = time.monotonic()
        shell("for _ in $(seq 60); do ping -c 1 -W 1 -s 65000 192.0.2.1 & done; sleep 3")
        sent = largest_frames(wire)
        assert max(map(len, sent)) in range(1400, 1415)
        assert MIB // 2 < sum(map(len, sent)) < MIB * (1.1 + 0.01 * (time.monotonic() - began_s))
    passed, allowed = bytes_to_guest(node, "veth200i0")
    assert passed < allowed
    change("mtu=1500")
    assert bytes_to_guest(node, "veth200i0")[0] > 2 * MIB
    assert node.apparmor_denials() == []


@both_releases
def test_a_vms_rate_changes_while_it_runs_and_its_mtu_leaves_the_bridge_alone(node):
    nic = f"virtio={MAC0},bridge=vmbr0"
    node.create_vm(100, net0=nic)
    node.task("/qemu/100/status/start")

    def change(options):
        node.api.put("/nodes/alpha/qemu/100/config", net0=f"{nic}{options}")
        return [row["key"] for row in node.api.get("/nodes/alpha/qemu/100/pending") if "pending" in row]

    assert change(",rate=0.01") == []
    passed, allowed = bytes_to_guest(node, "tap100i0")
    assert passed < allowed
    assert change("") == []
    assert bytes_to_guest(node, "tap100i0")[0] > 2 * MIB

    node.task("/qemu/100/status/stop")
    change(",mtu=1400")
    node.task("/qemu/100/status/start")
    assert "host_mtu = 1400" in node.run("virsh", "qemu-monitor-command", "quire-100", "--hmp", "info qtree")
    assert link(node, "vmbr0")["mtu"] == 1500
