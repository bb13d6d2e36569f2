"""Rebooting a host that runs guests: they stop or migrate in order, and return when their storage does."""

import re
import urllib.parse

from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.lockstep import Lockstep
from tests.hosts.node import wait_for
from tests.hosts.updates import notes

NAS_LATE_S = 40
SLOW_SERVICE = """
cat >/etc/systemd/system/slow.service <<END
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh -c 'sleep 12; echo clean >/data/shutdown'
END
systemctl start slow
"""
TROUBLE = re.compile(r".*(?:Failed unmounting mnt-|[Tt]imed out\.|ordering cycle|not responding|'timeout').*")


def latest_task(node, type_):
    """The UPID of alpha's newest task of that type, as `node` lists it."""
    rows = [row for row in node.api.get("/cluster/tasks") if (row["node"], row["type"]) == ("alpha", type_)]
    return max(rows, key=lambda row: row["starttime"])["upid"] if rows else ""


def task_log(node, type_):
    upid = urllib.parse.quote(latest_task(node, type_), safe="")
    return "\n".join(line["t"] for line in node.api.get(f"/nodes/alpha/tasks/{upid}/log", limit=500)) if upid else ""


def assert_in_order(text, *patterns):
    position = 0
    for pattern in patterns:
        found = re.compile(pattern).search(text, position)
        assert found, f"{pattern!r} is missing or out of order in:\n{text}"
        position = found.end()


def shutdown_journal(node):
    journal = node.run("journalctl", "--boot=-1", "--output=cat", "--lines=1500")
    return journal[journal.rindex("Stopping quire-guests.service") :]


@both_releases
def test_guests_shut_down_in_order_and_return_although_the_nas_is_late(lab):
    alpha, local, shared = lab.node(), "/var/lib/vz", "/mnt/pve/nas"
    nas = lab.add_nfs_storage([alpha])
    # systemd gives up on the mount before the NAS is back, as it does after 90 seconds by default.
    alpha.shell("sed -i 's/nofail/nofail,x-systemd.mount-timeout=10/' /etc/fstab")
    alpha.create_vm(100, "button.s", "nas", onboot=1, startup="order=1")
    alpha.create_container(101, mp0="nas:1,mp=/data", onboot=1, startup="order=2")
    alpha.create_vm(102, "button.s", onboot=1, startup="order=3")
    alpha.task("/startall")
    alpha.container_state(101)
    alpha.run("pct", "exec", "101", "--", "sh", "-ec", SLOW_SERVICE)
    wait_for("both VMs have booted", lambda: notes(alpha, shared, 100) == notes(alpha, local, 102) == (1, 0))
    alpha.run("systemctl", "restart", "quire-guests")  # which must stop no guest
    assert {status for _, status in alpha.guests().values()} == {"running"}

    alpha.reboot()
    nas.run("systemctl", "stop", "nfs-server")
    alpha.wait_until_booted()
    wait_for("the guests wait for the NAS", lambda: "VM 102: Waiting for VM 100" in task_log(alpha, "startall"))
    alpha.run("sleep", str(NAS_LATE_S))
    assert {status for _, status in alpha.guests().values()} == {"stopped"}
    assert not alpha.api.get("/nodes/alpha/storage/nas/status")["active"]
    nas.run("systemctl", "start", "nfs-server")

    started = alpha.finish(latest_task(alpha, "startall"))
    assert_in_order(started, "VM 100: Waiting for storage nas", "VM 100: started", "CT 101: started", "VM 102: started")
    wait_for("both VMs have booted again", lambda: notes(alpha, shared, 100)[0] == notes(alpha, local, 102)[0] == 2)
    assert notes(alpha, shared, 100) == notes(alpha, local, 102) == (2, 1)
    assert alpha.run("pct", "exec", "101", "--", "cat", "/data/shutdown") == "clean\n"

    stopped = alpha.finish(latest_task(alpha, "stopall"))
    steps = [f"{guest}: {step}" for guest in ("VM 102", "CT 101", "VM 100") for step in ("shutting down", "stopped")]
    assert_in_order(stopped, *steps)
    journal = shutdown_journal(alpha)
    assert_in_order(
        journal,
        "Stopped machine-qemu.*quire-102",
        "Stopped machine-qemu.*quire-100",
        "Stopping quire-web",
        "Stopped quire-node",
        "Unmounted .*/mnt/pve/nas",
        "Stopping networking",
    )
    assert TROUBLE.findall(journal) == []
    assert alpha.failed_units() == []


def test_an_ha_vm_migrates_live_when_its_host_reboots_and_returns_afterwards(lab):
    alpha, beta, _ = nodes = lab.cluster_with_nas()[:3]  # two nodes would lose quorum
    alpha.api.put("/cluster/options", ha="shutdown_policy=migrate")
    alpha.create_vm(100, "button.s", "nas")
    alpha.create_vm(101, startup="down=900")  # ignores the power button, so the shutdown waits for this test

    def watch_from_beta():
        wait_for("beta shows the progress", lambda: "VM 101: shutting down" in task_log(beta, "stopall"))
        log = task_log(beta, "stopall")
        beta.api.post("/nodes/alpha/qemu/101/status/stop")
        return log

    alpha.task("/qemu/101/status/start")
    with Lockstep(nodes):
        alpha.api.post("/cluster/ha/resources", sid="vm:100")
        wait_for("the VM runs", lambda: alpha.guests()[100] == ("alpha", "running"))
        counts = [alpha.counter(100)]
        _, log = in_parallel(lambda step: step(), [alpha.reboot, watch_from_beta])
    target = lab.hosts[beta.guests()[100][0]]
    assert_in_order(log, f"vm:100: migrating to {target.name}", f"vm:100: now on {target.name}", "VM 101: shutting")
    counts.append(target.counter(100))

    with Lockstep(nodes):
        alpha.wait_until_booted()
        wait_for("the VM is back", lambda: alpha.guests()[100] == ("alpha", "running"))
        counts.append(alpha.counter(100))
        assert counts[0] < counts[1] < counts[2]
        assert notes(alpha, "/mnt/pve/nas", 100) == (1, 0)
    alpha.finish(latest_task(alpha, "stopall"))
    assert TROUBLE.findall(shutdown_journal(alpha)) == []
    assert not any("WATCHDOG" in node.qemu.events() for node in nodes)
