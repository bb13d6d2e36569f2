"""A partial partition and a key rotation, where systemd runs corosync and confines the daemon and the web server."""

import ssl

from tests.hosts.lab import in_parallel, wait_until_online
from tests.hosts.lockstep import Lockstep
from tests.hosts.node import Node, wait_for

VMID = 100


def runs_corosync(node):
    return bool(node.run("pgrep", "--exact", "corosync", check=False))


def test_a_node_withdraws_starts_its_local_vm_and_rejoins_after_the_repair(lab):
    alpha, beta, gamma = nodes = lab.cluster(3)
    gamma.create_vm(VMID)
    rule = f"ip saddr {alpha.address} drop"
    with Lockstep(nodes):
        gamma.run("nft", f"table ip fault {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}")
        wait_for("gamma has withdrawn", lambda: not runs_corosync(gamma))
        wait_for("the majority has settled", lambda: alpha.api.online() == beta.api.online() == {"alpha", "beta"})
        wait_for("the majority accepts a write", lambda: alpha.api.post("/pools", poolid="written") is None)
        assert "without quorum" in gamma.task(f"/qemu/{VMID}/status/start")
        assert gamma.counter(VMID) < gamma.counter(VMID) and not runs_corosync(gamma)
        gamma.run("nft", "delete table ip fault")
        wait_until_online(nodes)
    wait_for("gamma has the write", lambda: gamma.api.get("/pools"))
    assert gamma.guests() == {VMID: ("gamma", "running")} and gamma.failed_units() == []


def test_all_keys_are_rotated_and_a_running_vm_still_migrates(lab):
    alpha, beta = nodes = lab.cluster(2)
    alpha.create_vm(VMID)
    alpha.task(f"/qemu/{VMID}/status/start")

    def keys():
        certificates = {ssl.get_server_certificate((node.address, 8006)) for node in nodes}
        return certificates | {node.run("sha256sum", "/etc/corosync/authkey") for node in nodes}

    def migrate(source, target):
        in_parallel(Node.set_clock, nodes)  # a busy host's clock falls behind
        source.task(f"/qemu/{VMID}/migrate", target=target.name, online=1)
        return target.counter(VMID)

    count, old = migrate(alpha, beta), keys()
    alpha.finish(alpha.api.post("/cluster/config/rotate-keys"))
    assert len(keys() - old) == 3
    assert migrate(beta, alpha) > count
    assert alpha.apparmor_denials() == beta.apparmor_denials() == []
