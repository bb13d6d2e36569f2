"""Failover among three hosts with a watchdog driver and NFS: the guest restarts elsewhere and never runs twice.

"Never twice" is checked by the order of events while the clocks run in lockstep, and by the guest (lab/heartbeat.s).
"""

import json
from collections import namedtuple

from demo.visitor import ROOT, eventually
from tests.hosts.lab import in_parallel
from tests.hosts.lockstep import Lockstep, run_in_background
from tests.hosts.node import WAIT_S, wait_for
from tests.hosts.storages import install_zfs

VMID, SID, MEMORY_MIB = 100, "vm:100", 640
DISK = f"/mnt/pve/nas/images/{VMID}/vm-{VMID}-disk-0.raw"
Heartbeat = namedtuple("Heartbeat", "boots beats conflicts")

# Writes to the serial console, because that outlives a reset.
REPORT_END = f"""
exec >/dev/ttyS0 {{never}}<> <(:)
pid=$(</run/libvirt/qemu/quire-{VMID}.pid) && [ -d /proc/$pid ] && echo "guest runs;"
while [ -d /proc/$pid ]; do read -r -t 0.25 -u $never; done
echo "guest ended;"
"""


def heartbeat(node):
    """Read on the guest's own node: any other reader would make the NFS server recall its delegation."""
    words = node.shell(f"dd if={DISK} iflag=direct bs=4096 count=1 status=none | od -An -tu2 -j512 -N6")
    return Heartbeat(*map(int, words.split()))


def overview(node):
    return node.api.get("/cluster/ha/status/overview")


def resource(node):
    (row,) = overview(node)["services"]
    assert row["crm_state"] != "error", row["reason"]
    return row


def lease(node):
    return next(row for row in overview(node)["nodes"] if row["node"] == node.name)


def start_results(node):
    tasks = node.api.get(f"/nodes/{node.name}/tasks", vmid=VMID, typefilter="qmstart", limit=500)
    return [task["status"] for task in tasks if task.get("endtime")]


def has_guest_process(node):
    return bool(node.run("pgrep", "--full", f"guest=quire-{VMID},", check=False))


def fill_zfs_cache(node):
    install_zfs(node)
    node.shell(f"""
        zpool create -O compression=off -O checksum=off -O recordsize=1M cached {node.add_disk("cached")}
        dd if=/dev/zero of=/cached/file bs=1M count=1200 status=none
        zpool sync
    """)


def kernel_available_mib(node):
    return int(node.run("grep", "MemAvailable", "/proc/meminfo").split()[1]) >> 10


def start_ha_guest(hosts):
    """On alpha, with the default `max_restart` and `max_relocate`."""
    alpha = hosts[0]
    with Lockstep(hosts[:3]):
        alpha.create_vm(VMID, "heartbeat.s", "nas", cores=2, memory=MEMORY_MIB)
        alpha.api.post("/cluster/ha/resources", sid=SID)
        wait_for("HA has started the guest", lambda: resource(alpha)["state"] == "started" and start_results(alpha))
        wait_for("the guest writes to its disk", lambda: heartbeat(alpha).beats)
        wait_for("the lease is backed by the watchdog", lambda: lease(alpha)["watchdog_s"])
    watchdog = alpha.shell("cd /sys/class/watchdog/watchdog0; cat identity state")
    assert watchdog.splitlines() == ["i6300ESB timer", "active"]
    assert has_guest_process(alpha)


def restarted_on(survivors, before):
    """The node on which the guest continues from the state of its disk."""
    wait_for("the guest has left alpha", lambda: resource(survivors[0])["node"] != "alpha")
    target = next(node for node in survivors if node.name == resource(survivors[0])["node"])
    reasons = set()

    def has_started():
        row = resource(target)
        assert row["node"] == target.name, f"the guest was relocated: {row['reason']}"
        reasons.add(row["reason"])
        return row["state"] == "started"

    wait_for(f"the guest runs on {target.name}", has_started)
    wait_for("the guest has booted again", lambda: heartbeat(target).boots > before.boots)
    assert heartbeat(target).beats > before.beats
    assert [has_guest_process(node) for node in survivors] == [node is target for node in survivors]
    print(f"Starts on {target.name}:", *start_results(target), "Reasons shown:", *reasons, sep="\n")
    return target


def assert_only_writer(node, before):
    beats = heartbeat(node).beats
    wait_for("the guest keeps writing", lambda: heartbeat(node).beats > beats + 3)
    now = heartbeat(node)
    assert (now.boots, now.conflicts) == (before.boots + 1, 0)


def test_the_guest_of_a_host_that_loses_power_restarts_on_a_host_with_a_full_zfs_cache(lab):
    alpha, *survivors, nas = hosts = lab.cluster_with_nas()
    in_parallel(fill_zfs_cache, survivors)
    wait_for("all nodes are online", lambda: len(alpha.api.online()) == 3)
    start_ha_guest(hosts)
    assert max(map(kernel_available_mib, survivors)) < MEMORY_MIB
    clocks, before = Lockstep([*survivors, nas]), heartbeat(alpha)
    alpha.power_off()
    with clocks:  # or the NAS would drop alpha's locks before the failover begins
        began_s = clocks.uptime_s(nas)
        target = restarted_on(survivors, before)
        failover_s = clocks.uptime_s(nas) - began_s
    lease_s = nas.run("cat", "/proc/fs/nfsd/nfsv4leasetime").strip()
    print(f"The failover took {failover_s:.0f} s by the clock of the NFS server, whose lease is {lease_s} s.")
    assert_only_writer(target, before)
    assert target.uses_kvm(VMID)


def test_the_guest_of_a_host_that_is_cut_off_ends_before_it_restarts_elsewhere(lab):
    alpha, *survivors, _ = hosts = lab.cluster_with_nas()
    start_ha_guest(hosts)
    run_in_background(alpha, REPORT_END)
    wait_for("the guest's process is watched", lambda: "guest runs;" in alpha.console())
    before = heartbeat(alpha)

    with Lockstep(hosts) as clocks:
        alpha.cut_off()
        eventually("alpha fences itself", lambda: "guest ended;" in alpha.console() or clocks.reset, WAIT_S, 0.1)
        row = resource(survivors[0])
    assert row["node"] == "alpha", "the guest was taken over before it had ended"
    print("alpha was reset" if clocks.reset else "alpha killed the guest", "while the resource was in", row["state"])

    with Lockstep(survivors):
        target = restarted_on(survivors, before)
        alpha.disconnect()  # it may have been reset
        alpha.reconnect()
        wait_for("alpha is back", lambda: len(target.api.online()) == 3)
        wait_for("alpha knows the guest's new node", lambda: resource(alpha)["node"] == target.name)
        assert not has_guest_process(alpha)
        # Its libvirt can reach the disk again only now, and must leave it to the guest.
        wait_for(
            "libvirt on alpha has forgotten the guest",
            lambda: not alpha.run("virsh", "list", "--name", "--all").strip(),
        )
        assert_only_writer(target, before)


# Sends one order, with the end of the lease in seconds from now, and prints the answer.
ORDER = """
import json, socket, sys, time
line, left_s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), json.loads(sys.argv[1])
until_s = None if left_s is None else time.clock_gettime(time.CLOCK_BOOTTIME) + left_s
line.bind("")
line.sendto(json.dumps({"until_s": until_s, "marks": [], "reset": True}).encode(), "/run/watchdog.sock")
print(line.recv(4096).decode())
"""


def test_the_ipmi_watchdog_is_armed_disarmed_and_resets_the_host(lab):
    """The kernel's driver and QEMU's BMC, with the watchdog process alone."""
    lab.plain("alpha").power_off()  # the saved state must not depend on the added devices
    lab.hosts["alpha"].devices = ["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc,irq=0"]
    host = lab.plain("alpha")
    host.shell("""
        modprobe -r i6300esb
        modprobe ipmi_si type=kcs ports=0xca2
        modprobe ipmi_watchdog
        for _ in $(seq 30); do [ -c /dev/watchdog ] || sleep 1; done
        test -c /dev/watchdog
        modprobe softdog soft_noboot=1  # so that only the BMC can reset the host
    """)
    host.write("/run/watchdog.py", (ROOT / "cluster/watchdog/__main__.py").read_bytes())

    def order(left_s):
        return json.loads(host.run("python3", "-I", "-S", "-c", ORDER, json.dumps(left_s)))

    def arm():
        host.shell("""
            systemd-run python3 -I -S /run/watchdog.py /run/watchdog.sock /dev/watchdog /dev/watchdog[0-9]
            until [ -S /run/watchdog.sock ]; do sleep 0.2; done
        """)
        assert order(3600) == {"watchdog_s": 10, "problem": "", "doubt": ""}

    arm()
    host.run("sleep", "12")  # longer than the watchdog's timeout, by the host's clock
    order(None)
    host.shell("test ! -e /run/watchdog.sock; sleep 12")
    assert "RESET" not in host.qemu.events()
    arm()
    order(1)
    wait_for("the BMC resets the host", lambda: "RESET" in host.qemu.events())
