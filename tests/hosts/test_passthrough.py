"""Passthrough on a host with an emulated IOMMU, and the other settings that take something from the host."""

import json

import pytest

from demo.visitor import Refused
from lab.debian_hosts.qemu import KERNEL_OPTIONS
from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.node import Node, wait_for

DEVICES = (
    "intel-iommu,intremap=on,caching-mode=on",
    "pcie-root-port,id=slot1,chassis=1",
    "edu,bus=slot1,addr=0.0,multifunction=on",
    "pvpanic-pci,bus=slot1,addr=0.1",  # has a host driver, and shares the group
    "qemu-xhci,id=xhci",
    "usb-tablet,id=tablet,bus=xhci.0",
)
HOOK = "/var/lib/vz/snippets/hook.sh"


@pytest.fixture
def node(lab):
    node = lab.node()
    node.run("sync")
    node.power_off()
    kernel = f"{KERNEL_OPTIONS} lab.name={node.name} lab.number={node.number} intel_iommu=on iommu=pt"
    node.devices = ["-machine", "q35,kernel-irqchip=split", "-append", kernel]
    node.devices += [word for each in DEVICES for word in ("-device", each)]
    node.power_on()
    node.wait_until_booted()
    node.wait_for_api()
    return node


def monitor(node, command, **arguments):
    request = json.dumps({"execute": command, "arguments": arguments})
    return json.loads(node.run("virsh", "qemu-monitor-command", "quire-100", request)).get("return")


def driver(node, device):
    return node.run("readlink", f"/sys/bus/{device}/driver", check=False).strip().rpartition("/")[2]


def add_hook(node):
    node.write(HOOK, '#!/bin/sh\necho "$2" >>/root/phases\n')
    node.run("chmod", "755", HOOK)


def phases(node):
    return node.run("cat", "/root/phases").split()


def huge_pages(node):
    return int(node.run("cat", "/proc/sys/vm/nr_hugepages"))


def tablet(node):
    return next((row for row in node.api.get("/nodes/alpha/hardware/usb") if row["vendid"] == "0627"), None)


def has_tablet(node):
    passed = monitor(node, "qom-get", path="ua-usb0", property="hostdevice") or ""
    listed = monitor(node, "human-monitor-command", **{"command-line": "info usb"})
    return (row := tablet(node)) and passed.endswith(f"/{row['devnum']:03}") and "QEMU USB Tablet" in listed


@both_releases
def test_devices_are_passed_through_reattached_and_returned(node):
    api, rows = node.api, node.api.get("/nodes/alpha/hardware/pci")
    edu, sibling = (next(row for row in rows if row["device"] == id_) for id_ in ("0x11e8", "0x0011"))
    assert edu["iommugroup"] == sibling["iommugroup"] >= 0
    api.post("/cluster/mapping/pci", id="edu", map=f"node=alpha,path={edu['id']},id=1234:11e8")
    api.post("/cluster/mapping/dir", id="share", map="node=alpha,path=/srv")
    add_hook(node)
    node.create_vm(
        100,
        machine="q35",
        hostpci0="mapping=edu,pcie=1",
        usb0="0627:0001",
        virtiofs0="share,cache=never",
        hugepages="2",
        numa=1,
        watchdog="action=poweroff",
        hookscript="local:snippets/hook.sh",
    )
    needed = {row["used-by-host"]: row for row in rows if "used-by-host" in row}
    for name in ("vda", "eth0"):
        assert "Virtio" in needed[name]["device_name"]
        with pytest.raises(Refused, match=name):
            api.put("/nodes/alpha/qemu/100/config", hostpci1=needed[name]["id"])

    def host_state():
        drivers = [driver(node, f"pci/devices/{each['id']}") for each in (edu, sibling)]
        return *drivers, huge_pages(node)

    before = host_state()
    assert before == ("", "pvpanic-pci", 0)
    node.task("/qemu/100/status/start")
    node.counter(100)
    assert host_state() == ("vfio-pci", "", 16)
    seen = monitor(node, "human-monitor-command", **{"command-line": "info pci"})
    assert all(each in seen for each in ("1234:11e8", "1af4:105a", "8086:25ab")), seen
    assert has_tablet(node)

    node.run("systemctl", "restart", "quire-node")
    node.wait_for_api()
    node.qemu.execute("device_del", {"id": "tablet"})
    wait_for("the host has lost the tablet", lambda: tablet(node) is None)
    node.qemu.execute("device_add", {"driver": "usb-tablet", "id": "again", "bus": "xhci.0"})
    wait_for("the VM has the tablet again", lambda: has_tablet(node), 300)

    node.run("virsh", "destroy", "quire-100")  # as if the guest had powered off
    wait_for("the host has its devices back", lambda: host_state() == before, 300)
    assert driver(node, "usb/devices/{busnum}-{usbpath}:1.0".format(**tablet(node))) == "usbhid"
    wait_for("post-stop", lambda: phases(node) == ["pre-start", "post-start", "post-stop"], 300)


def test_huge_pages_and_the_hook_script_follow_a_live_migration(lab):
    alpha, beta = lab.cluster(2)
    add_hook(alpha)
    alpha.create_vm(100, hugepages="2", numa=1, hookscript="local:snippets/hook.sh")
    alpha.task("/qemu/100/status/start")
    before = alpha.counter(100)

    def migrate():
        in_parallel(Node.set_clock, [alpha, beta])  # a busy host's clock falls behind
        alpha.task("/qemu/100/migrate", target="beta", online=1, **{"with-local-disks": 1})

    with pytest.raises(AssertionError, match="hookscript error for 100 on pre-start"):
        migrate()
    assert alpha.counter(100) > before and (huge_pages(alpha), huge_pages(beta)) == (16, 0)

    add_hook(beta)
    migrate()
    assert beta.counter(100) > before
    assert huge_pages(beta) == 16
    wait_for("post-start", lambda: phases(beta) == ["pre-start", "post-start"], 300)
    wait_for("the source has cleaned up", lambda: (phases(alpha)[2:], huge_pages(alpha)) == (["post-stop"], 0), 300)
