"""A host that boots with a full root file system, where systemd and AppArmor have files of their own to write."""

from tests.hosts.lab import both_releases
from tests.hosts.node import WAIT_S, wait_for
from tests.scenarios.consoles import heard, shell

VM, CONTAINER = 100, 101
ISO = "/var/lib/vz/template/iso/old.iso"
# fallocate is fast, but leaves the last blocks free.
FILL = f"""
fallocate -l 100G {ISO} || true
dd if=/dev/zero of=/root/filler bs=4k oflag=append,sync conv=notrunc || true
"""
# The shutdown deletes files, so the disk is filled again before any service starts.
FILL_AT_BOOT = """
[Unit]
DefaultDependencies=no
After=systemd-tmpfiles-setup.service systemd-journal-flush.service
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=/bin/sh /root/fill
[Install]
WantedBy=sysinit.target
"""


@both_releases
def test_a_node_that_boots_with_a_full_disk_stays_manageable(lab):
    alpha = lab.node()
    alpha.create_cluster()
    alpha.create_vm(VM)
    alpha.create_container(CONTAINER)
    for guest in (f"/qemu/{VM}", f"/lxc/{CONTAINER}"):
        alpha.task(f"{guest}/status/start")
        alpha.task(f"{guest}/status/stop")
    alpha.shell('for disk in /var/lib/vz/images/*/*.raw; do fallocate -l "$(stat -c %s "$disk")" "$disk"; done')
    alpha.write(ISO, b"")
    alpha.write("/root/fill", FILL)
    alpha.write("/etc/systemd/system/fill.service", FILL_AT_BOOT)
    alpha.run("systemctl", "enable", "fill")

    alpha.reboot()
    alpha.wait_until_booted()
    alpha.wait_for_api()
    usage = alpha.api.get("/nodes/alpha/disks/usage")
    assert (usage["avail"], usage["entries"][0]["volid"]) == (0, "local:iso/old.iso")
    assert "alpha" in alpha.run("cat", "/etc/pve/corosync.conf")
    with shell(alpha.api, "alpha", WAIT_S) as line:
        line.send(b"0:14:echo $((6*7))\r")
        heard(line, b"42\r\n")
    alpha.task(f"/qemu/{VM}/status/start")
    assert alpha.counter(VM) < alpha.counter(VM)
    alpha.task(f"/lxc/{CONTAINER}/status/start")
    assert alpha.run("pct", "exec", str(CONTAINER), "--", "echo", "running") == "running\n"
    alpha.task(f"/lxc/{CONTAINER}/status/stop")

    alpha.finish(alpha.api.delete("/nodes/alpha/storage/local/content/local:iso/old.iso"))
    wait_for("the node accepts a write", lambda: alpha.api.post("/pools", poolid="written") is None)
    assert alpha.counter(VM) < alpha.counter(VM)
    alpha.task(f"/qemu/{VM}/status/stop")
    alpha.task(f"/lxc/{CONTAINER}/status/start")
    wait_for("all directories are on the disk again", lambda: "quire-full-disk" not in alpha.run("mount"))
    alpha.task(f"/qemu/{VM}/status/start")
    assert alpha.counter(VM) < alpha.counter(VM)
    assert alpha.apparmor_denials() == []
