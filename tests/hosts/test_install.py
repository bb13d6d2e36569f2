"""A new user's first hour: install as the README says, form a cluster, and run a VM and a container."""

import re

from tests.hosts import package
from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.node import wait_for

DESKTOP_LIBRARIES = re.compile(r"^(libgtk|libx11-6|libgl1|libllvm|libavcodec|libsdl)", re.MULTILINE)


@both_releases
def test_two_new_hosts_form_a_cluster_and_run_a_vm_and_a_container(lab):
    alpha, beta = hosts = in_parallel(lab.plain, ["alpha", "beta"])
    packages = package.current()
    for host in hosts:
        assert host.run("getent", "ahostsv4", host.name).startswith("127.0.1.1 ")

    in_parallel(lambda host: package.install(host, packages), hosts)
    for host in hosts:
        host.wait_for_api()
    alpha.create_cluster()
    beta.join(alpha)
    links = {row["name"]: row["ring0_addr"] for row in alpha.api.get("/cluster/config/nodes")}
    assert links == {host.name: host.address for host in hosts}

    def run_vm():
        beta.create_vm(100)
        beta.task("/qemu/100/status/start")
        first = beta.counter(100)
        wait_for("the VM counts", lambda: beta.counter(100) > first)

    def run_container():
        alpha.create_container(101)
        alpha.task("/lxc/101/status/start")
        assert alpha.container_state(101) == "running", alpha.run("pct", "exec", "101", "--", "systemctl", "--failed")

    in_parallel(lambda step: step(), [run_vm, run_container])

    expected = {100: ("beta", "running"), 101: ("alpha", "running")}
    wait_for("both nodes list both guests", lambda: alpha.guests() == beta.guests() == expected)
    for host in hosts:
        assert host.apparmor_denials() == []
        assert host.failed_units() == []
        assert DESKTOP_LIBRARIES.findall(host.run("dpkg-query", "--show")) == []
    assert "(enforce)" in beta.shell("cat /proc/$(pidof qemu-system-x86_64)/attr/current")
