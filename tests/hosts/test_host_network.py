"""Changes to a node's own network through the API, under each network manager, and their rollback."""

import json

import pytest

from lab.debian_hosts import dhcp, switch
from tests.hosts import package
from tests.hosts.adapters import addresses, links
from tests.hosts.lab import both_releases
from tests.hosts.node import wait_for

PATH = "/nodes/alpha/network"
MAC, SPARE_MAC = "52:54:00:00:00:01", "52:54:00:00:02:01"
FILES = "find /etc/network /etc/systemd/network /etc/NetworkManager -type f ! -name '*.link' -exec md5sum {} + | sort"
USE_DHCP = {
    "ifupdown": """
        printf 'allow-hotplug eth0\\niface eth0 inet dhcp\\n' >>/etc/network/interfaces
        systemctl start ifup@eth0
    """,
    "systemd-networkd": """
        printf '[Match]\\nName=eth0\\n[Network]\\nDHCP=ipv4\\n' >/etc/systemd/network/10-wired.network
        systemctl enable --now systemd-networkd
    """,
    "NetworkManager": """
        printf '[main]\\nno-auto-default=*\\n' >/etc/NetworkManager/conf.d/lab.conf
        systemctl enable --now NetworkManager NetworkManager-wait-online
        nmcli connection add type ethernet con-name 'Wired connection 1' ifname eth0
    """,
}


@pytest.fixture
def node(lab):
    """A standalone node with a second NIC, spare0, whose cable leads nowhere."""
    node = lab.node()
    node.write("/etc/systemd/network/10-spare.link", f"[Match]\nMACAddress={SPARE_MAC}\n[Link]\nName=spare0\n")
    node.run("udevadm", "control", "--reload")
    tap = {"type": "tap", "id": "spare", "ifname": switch.port("spare", 1), "script": "no", "downscript": "no"}
    nic = {"driver": "virtio-net-pci", "netdev": "spare", "romfile": "", "mac": SPARE_MAC}
    node.qemu.execute("netdev_add", tap)
    node.qemu.execute("device_add", nic)
    wait_for("the host has the NIC", lambda: "spare0" in links(node), 300)
    return node


@pytest.fixture
def dhcp_node(node, manager, tmp_path):
    """The node has leased its address, and only the same DHCP client ID gets that address again."""
    with dhcp.serving(tmp_path / "dhcp") as server:
        server.assign(MAC, node.address)
        node.shell("ifdown eth0; sed -i '/^auto eth0/,$d' /etc/network/interfaces")
        node.shell(USE_DHCP[manager])
        expect_address(node, "eth0")
        server.reserve(node.address)
        yield node


def expect_address(node, holder):
    wait_for(f"{holder} has the address", lambda: addresses(node).get(holder) == [node.address], 300)
    assert [name for name, held in addresses(node).items() if node.address in held] == [holder]
    assert [route["dev"] for route in json.loads(node.run("ip", "-json", "route", "show", "default"))] == [holder]
    node.wait_for_api()


def is_leased(node, name):
    return any(each.get("dynamic") for each in links(node)[name]["addr_info"] if each["local"] == node.address)


def ports(node):
    return {name: link["master"] for name, link in links(node).items() if "master" in link}


def create(node, **settings):
    node.api.post(PATH, **settings, **{"take-over": 1})
    node.finish(node.api.put(PATH))


def reboot(node):
    node.reboot()
    assert node.wait_until_booted() == "running", node.failed_units()


def status_of(node, upid):
    return wait_for("the end of the task", lambda: node.api.get(f"/nodes/alpha/tasks/{upid}/status").get("exitstatus"))


def survive_the_loss_of_each_member(node):
    for cable, other in (("lan", "spare0"), ("spare", "eth0")):
        node.qemu.execute("set_link", {"name": cable, "up": False})
        active = ("cat", "/sys/class/net/bond0/bonding/active_slave")
        wait_for(f"{other} is active", lambda other=other, active=active: node.run(*active).strip() == other, 300)
        node.wait_for_api()
        node.qemu.execute("set_link", {"name": cable, "up": True})


@both_releases
@pytest.mark.parametrize("manager", USE_DHCP)
def test_a_dhcp_host_gets_a_bridge_and_a_bond_and_keeps_its_address(dhcp_node, manager):
    node = dhcp_node
    assert node.api.get(f"{PATH}-status")["manager"] == manager

    create(node, iface="vmbr0", type="bridge", bridge_ports="eth0")
    expect_address(node, "vmbr0")
    reboot(node)
    expect_address(node, "vmbr0")
    assert is_leased(node, "vmbr0")
    assert ports(node) == {"eth0": "vmbr0"}

    files = node.shell(FILES)
    node.api.put(f"{PATH}/vmbr0", type="bridge", bridge_ports="spare0")
    assert status_of(node, node.api.put(PATH)).startswith("The change was rolled back.")
    expect_address(node, "vmbr0")
    assert (ports(node), node.shell(FILES)) == ({"eth0": "vmbr0"}, files)
    node.api.delete(PATH)

    switch.plug("spare", 1, "lan")
    node.api.post(PATH, iface="vmbr0.20", type="vlan", cidr="10.20.0.1/24", autostart=1)
    create(node, iface="bond0", type="bond", slaves="eth0 spare0", bond_mode="active-backup")
    survive_the_loss_of_each_member(node)
    reboot(node)
    expect_address(node, "vmbr0")
    assert is_leased(node, "vmbr0")
    assert ports(node) == {"eth0": "bond0", "spare0": "bond0", "bond0": "vmbr0"}
    assert addresses(node)["vmbr0.20"] == ["10.20.0.1"]
    survive_the_loss_of_each_member(node)


def test_a_bond_member_joins_when_it_appears(node):
    node.shell("printf 'allow-hotplug spare0\\niface spare0 inet manual\\n' >>/etc/network/interfaces")
    node.run("systemctl", "start", "ifup@spare0")  # as udev does at boot
    node.api.post(PATH, iface="vmbr1", type="bridge", cidr="203.0.113.17/28", autostart=1, **{"proxy-arp": 1})
    create(
        node, iface="bond0", type="bond", slaves="eth0 spare0", bond_mode="active-backup", **{"bond-primary": "eth0"}
    )
    device, driver = (
        node.shell("basename $(readlink /sys/class/net/spare0/device)").strip(),
        "/sys/bus/virtio/drivers/virtio_net",
    )

    for meanwhile in (":", "ifdown bond0 vmbr1; ip link delete bond0; ip link delete vmbr1; ifup bond0 vmbr1"):
        node.shell(f"echo {device} >{driver}/unbind")
        wait_for("ifdown has run", lambda: "spare0" not in node.run("ifquery", "--state"), 300)
        node.shell(meanwhile)
        assert ports(node) == {"eth0": "bond0"}
        node.shell(f"echo {device} >{driver}/bind")
        wait_for("the member has joined", lambda: ports(node) == {"eth0": "bond0", "spare0": "bond0"}, 300)
    assert node.run("cat", "/proc/sys/net/ipv4/conf/vmbr1/proxy_arp") == "1\n"  # udev sets it on a new interface


def test_a_change_is_rolled_back_when_the_daemon_dies_or_the_host_is_reset(node):
    files = node.shell(FILES)
    node.api.post(PATH, iface="vmbr0", type="bridge", bridge_ports="eth0", **{"take-over": 1})

    def start_trial():
        upid = node.api.put(PATH, timeout=600)
        wait_for("the change awaits confirmation", lambda: node.api.get(f"{PATH}-status").get("until"))
        assert ports(node) == {"eth0": "vmbr0"}
        return upid

    upid = start_trial()
    node.shell(
        "systemctl mask --runtime quire-node; systemctl kill --signal=KILL quire-node; systemctl stop quire-node"
    )
    wait_for("the rollback", lambda: "vmbr0" not in links(node) and addresses(node).get("eth0") == [node.address], 300)
    node.shell("systemctl unmask --runtime quire-node; systemctl start quire-node")
    expect_address(node, "eth0")
    assert "The daemon stopped" in status_of(node, upid)

    upid = start_trial()
    node.qemu.execute("system_reset")
    node.disconnect()
    assert node.wait_until_booted() == "running", node.failed_units()
    expect_address(node, "eth0")
    assert status_of(node, upid) != "OK"
    assert (ports(node), node.shell(FILES)) == ({}, files)


def test_the_previous_files_return_if_the_new_ones_fail_at_the_next_boot(node):
    interfaces = node.run("cat", "/etc/network/interfaces")
    create(node, iface="vmbr0", type="bridge", bridge_ports="eth0")
    node.write("/etc/modprobe.d/lab.conf", "install bridge /bin/false\n")

    node.reboot()
    node.wait_until_booted()

    wait_for(
        "the restore", lambda: node.run("systemctl", "is-active", "quire-network-check", check=False) != "activating\n"
    )
    expect_address(node, "eth0")
    assert node.run("cat", "/etc/network/interfaces") == interfaces
    tasks = f"/nodes/{node.name}/tasks"
    wait_for("the report", lambda: any("was restored" in each.get("status", "") for each in node.api.get(tasks)), 300)


def test_a_bridge_of_the_previous_release_is_converted(lab):
    node = lab.plain("alpha")
    package.install(node, package.released("f2a1d4b"))
    node.wait_for_api()
    node.api.post("/nodes/alpha/bridges", bridge="vmbr0", port="eth0", timeout=600)
    node.api.post("/nodes/alpha/bridges/vmbr0/confirm")

    package.install(node, package.current())
    expect_address(node, "vmbr0")
    wait_for("the conversion", lambda: "iface vmbr0" in node.run("cat", "/etc/network/interfaces"), 300)
    node.run("systemctl", "disable", "quire-node")
    reboot(node)
    assert (ports(node), addresses(node)["vmbr0"]) == ({"eth0": "vmbr0"}, [node.address])

    node.run("systemctl", "start", "quire-node")
    node.wait_for_api()
    assert [(row["bridge"], row["own"]) for row in node.api.get("/nodes/alpha/bridges") if not row.get("nat")] == [
        ("vmbr0", 1)
    ]
    node.api.delete("/nodes/alpha/bridges/vmbr0")
    expect_address(node, "eth0")
