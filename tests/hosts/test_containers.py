"""A Debian 13 container with systemd, under AppArmor and with lxcfs."""

import urllib.parse

from tests.hosts.lab import both_releases
from tests.hosts.node import wait_for

VMID = 100
PATH = f"/lxc/{VMID}"


def inside(node, *command):
    return node.run("pct", "exec", str(VMID), "--", *command)


@both_releases
def test_a_default_container_boots_offers_a_login_and_passes_a_restore_test(lab):
    node = lab.node()
    node.create_container(VMID)
    node.task(f"{PATH}/status/start")
    assert node.container_state(VMID) == "running", inside(node, "systemctl", "--failed")
    press_enter = "while echo; do sleep 2; done"
    assert f"CT{VMID} login:" in node.shell(f"{press_enter} | timeout 300 pct console {VMID} | grep -a -m1 login:")
    node.task(f"{PATH}/status/shutdown")

    node.task("/vzdump", vmid=VMID, storage="local", compress=0)
    assert ": answered." in node.task("/vzdump/drill", vmid=VMID)
    assert "Debian GNU/Linux 13" in node.api.get("/nodes/alpha/vzdump/drill", vmid=VMID)["text"]
    assert node.apparmor_denials() == []

    # One more boot shows both: variables leave lxcfs on, and nesting=0 keeps the strict profile.
    node.api.put(f"/nodes/alpha{PATH}/config", env="GREETING=hello", memory=200, features="nesting=0")
    task = "/nodes/alpha/tasks/" + urllib.parse.quote(node.api.post(f"/nodes/alpha{PATH}/status/start"), safe="")
    assert wait_for("the start ends", lambda: node.api.get(f"{task}/status").get("exitstatus")) == "WARNINGS: 1"
    assert any("nesting=1" in line["t"] for line in node.api.get(f"{task}/log"))
    seen = inside(node, "sh", "-c", "head -n1 /proc/meminfo; mount -t ramfs none /mnt 2>/dev/null || echo denied")
    assert seen.split() == ["MemTotal:", str(200 * 1024), "kB", "denied"]
