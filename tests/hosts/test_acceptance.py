"""The acceptance test on three hosts with KVM, AppArmor, NFS and a watchdog device. The clocks run in lockstep."""

import subprocess

from demo.visitor import eventually
from lab.debian_hosts import switch
from tests.hosts.lab import EXPORT, in_parallel
from tests.hosts.lockstep import Lockstep
from tests.hosts.node import WAIT_S, wait_for

PATH = "/cluster/acceptance-test"
POLL_S, VLAN = 20, 50
# On a VLAN, so that a fault in the guests' network leaves corosync and NFS alone.
BRIDGE = f"""
    ip link add link eth0 name eth0.{VLAN} type vlan id {VLAN}
    ip link add name vmbr0 type bridge
    ip link set eth0.{VLAN} master vmbr0 up
    ip link set vmbr0 up
"""
FIND_TRACES = "find {} -regextype posix-extended -regex '.*[/-]9[0-9]{{8}}([-.][^/]*)?'"


def cluster_with_bridges(lab):
    hosts = lab.cluster_with_nas()
    in_parallel(lambda node: node.shell(BRIDGE), hosts[:3])
    for node in hosts[:3]:
        path = f"/nodes/{node.name}/storage/nas/status"
        wait_for(f"the NAS is active on {node.name}", lambda node=node, path=path: node.api.get(path)["active"])
    return hosts


def run_test(hosts, **parameters):
    """On alpha. Only each step has a time limit, because the whole test boots more than thirty VMs."""
    api = hosts[0].api
    with Lockstep(hosts):
        wait_for("all nodes are online", lambda: all(len(node.api.online()) == 3 for node in hosts[:3]))
        upid, step = api.post(PATH, **parameters), None

        def has_advanced():
            run = api.get(PATH)
            return run and run["upid"] == upid and (run["status"] != "running" or run["step"] != step) and run

        while (run := eventually(f"the step after {step}", has_advanced, 2 * WAIT_S, POLL_S))["status"] == "running":
            print(step := run["step"], flush=True)
    print(run["report"])
    return run


def rows(run, status):
    return {(each["check"], each["node"], each["subject"]): each for each in run["results"] if each["status"] == status}


def assert_nothing_is_left(hosts):
    *nodes, nas = hosts
    api = nodes[0].api
    wait_for("the temporary VMs are deleted", lambda: not api.get(PATH)["leftovers"] and not nodes[0].guests())
    assert api.get("/cluster/ha/resources") == []
    wait_for("the NAS has no volume left", lambda: not nas.shell(FIND_TRACES.format(EXPORT)))
    for node in nodes:
        wait_for(f"{node.name} has no volume left", lambda node=node: not node.shell(FIND_TRACES.format("/var/lib/vz")))
        assert node.run("pgrep", "--full", "guest=quire-", check=False) == ""


def test_it_passes_and_times_a_failover(lab):
    alpha, beta, gamma, _ = hosts = cluster_with_bridges(lab)
    run = run_test(hosts, reset="gamma")

    assert run["status"] == "passed", run["report"]
    expected = {("network", "", "Bridge vmbr0"), ("network", "", "Corosync link 0")}
    for node, target in (("alpha", "beta"), ("beta", "gamma"), ("gamma", "alpha")):
        expected |= {("kvm", node, ""), ("bridge", node, "vmbr0"), ("backup", node, "local")}
        for storage in ("local", "nas"):
            expected |= {("storage", node, storage), ("migration", node, f"to {target} with {storage}")}
    expected |= {("watchdog", "gamma", ""), ("failover", "gamma", "nas"), ("reboot", "gamma", "")}
    assert expected <= rows(run, "ok").keys()
    assert ["RESET" in node.qemu.events() for node in (alpha, beta, gamma)] == [False, False, True]
    assert "192.0.2." not in run["report"]

    gamma.disconnect()
    gamma.wait_for_api()
    assert_nothing_is_left(hosts)
    assert alpha.apparmor_denials() == beta.apparmor_denials() == []
    assert alpha.run("pvecm", "acceptance-report") == alpha.api.get(PATH)["report"]


def test_it_names_a_broken_bridge_storage_and_watchdog(lab):
    _, beta, gamma, nas = hosts = cluster_with_bridges(lab)
    # beta's switch port does not pass the guests' VLAN, and the NAS does not let beta write.
    cable = switch.port("lan", beta.number)
    rules = f"""
        add table bridge faults
        add chain bridge faults forward {{ type filter hook forward priority 0; }}
        add rule bridge faults forward oifname "{cable}" vlan id {VLAN} drop
    """
    nas.shell(f"echo '{EXPORT} {beta.address}(ro,sync,no_root_squash,no_subtree_check)' >>/etc/exports; exportfs -ra")
    wait_for("beta cannot write", lambda: beta.shell("touch /mnt/pve/nas/probe || echo refused").strip())
    # gamma's watchdog counts, but is not wired to the reset. softdog must not step in.
    gamma.qemu.execute("watchdog-set-action", {"action": "none"})
    gamma.shell("modprobe -r softdog; modprobe softdog soft_noboot=1")
    subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True, timeout=60)
    try:
        run = run_test(hosts, storages="nas", reset="gamma")
    finally:
        subprocess.run(["nft", "delete table bridge faults"], check=True, timeout=60)

    failed = rows(run, "error")
    bridge, storage, watchdog = (
        ("network", "beta", "Bridge vmbr0"),
        ("storage", "beta", "nas"),
        ("watchdog", "gamma", ""),
    )
    assert run["status"] == "failed" and failed.keys() == {bridge, storage, watchdog}, run["report"]
    assert failed[bridge]["message"].startswith("beta cannot reach alpha and gamma. Check the cables")
    assert "read-only" in failed[storage]["message"].lower() and "writable" in failed[storage]["advice"]
    assert "did not reset the host" in failed[watchdog]["message"] and failed[watchdog]["advice"]
    assert {("migration", "alpha", "to gamma with nas"), ("bridge", "gamma", "vmbr0")} <= rows(run, "ok").keys()
    assert "WATCHDOG" in gamma.qemu.events() and "RESET" not in gamma.qemu.events()
    assert "192.0.2." not in run["report"]
    assert_nothing_is_left(hosts)
