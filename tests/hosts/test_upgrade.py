"""Upgrading a cluster of the previous release, one node at a time, while its guests run."""

from cluster.version import VERSION
from tests.hosts import package
from tests.hosts.lab import in_parallel
from tests.hosts.node import wait_for
from tests.releases import before

VM, CONTAINER = 100, 101


def add_networks(node):
    api, path = node.api, f"/nodes/{node.name}/network"
    api.post(path, iface="vmbr7", type="bridge", cidr="10.7.0.1/24", autostart=1)
    node.finish(api.put(path))
    api.post("/cluster/sdn/zones", zone="private", type="simple")
    api.post("/cluster/sdn/vnets", vnet="lan", zone="private")
    api.post("/cluster/sdn/vnets/lan/subnets", type="subnet", subnet="10.1.0.0/24", gateway="10.1.0.1")
    node.finish(api.put("/cluster/sdn"))


def previous_release_with_guests(lab):
    alpha, beta = hosts = [lab.hosts["alpha"], lab.hosts["beta"]]

    def prepare():
        packages = package.released(before.COMMITS[before.VERSION])
        in_parallel(lambda host: package.install(lab.plain(host.name), packages), hosts)
        for host in hosts:
            host.wait_for_api()
        alpha.create_cluster()
        beta.join(alpha)
        add_networks(alpha)
        alpha.create_vm(VM)
        alpha.task(f"/qemu/{VM}/status/start")
        beta.create_container(CONTAINER, features="nesting=1")
        beta.task(f"/lxc/{CONTAINER}/status/start")
        beta.container_state(CONTAINER)

    lab.restore(f"release-{before.VERSION}", hosts, prepare)
    return hosts


def processes(alpha, beta):
    """The VM's QEMU and the container's init."""
    return alpha.run("pidof", "qemu-system-x86_64"), beta.run("pgrep", "--exact", "systemd")


def test_guests_keep_running_and_stay_manageable(lab):
    alpha, beta = previous_release_with_guests(lab)
    packages = package.current()
    assert alpha.run("quire", "version").strip() == before.VERSION
    running, counted = processes(alpha, beta), alpha.counter(VM)
    expected = {VM: ("alpha", "running"), CONTAINER: ("beta", "running")}

    for host in (alpha, beta):
        package.install(host, packages)
        assert host.run("quire", "version").strip() == VERSION
        wait_for("both nodes list both guests", lambda: alpha.guests() == beta.guests() == expected)
        assert processes(alpha, beta) == running
    assert alpha.counter(VM) > counted
    assert {"10.7.0.1/24", "10.1.0.1/24"} <= set(alpha.run("ip", "-brief", "address").split())
    assert alpha.api.get("/nodes/alpha/network/vmbr7")["cidr"] == "10.7.0.1/24"

    alpha.task(f"/qemu/{VM}/status/suspend")
    alpha.task(f"/qemu/{VM}/status/resume")
    counted = alpha.counter(VM)
    alpha.task(f"/qemu/{VM}/migrate", target="beta", online=1, **{"with-local-disks": 1})
    assert beta.counter(VM) > counted
    beta.task(f"/qemu/{VM}/status/stop")
    beta.task(f"/qemu/{VM}/status/start")
    assert beta.counter(VM) > counted

    beta.run("pct", "exec", str(CONTAINER), "--", "touch", "/root/kept")
    beta.task(f"/lxc/{CONTAINER}/status/shutdown")
    beta.task(f"/lxc/{CONTAINER}/status/start")
    assert beta.run("pct", "exec", str(CONTAINER), "--", "ls", "/root").split() == ["kept"]
    assert alpha.failed_units() == beta.failed_units() == []
