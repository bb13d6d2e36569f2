"""A rolling update with real apt, systemd and reboots, and the node actions that need a real host."""

from lab.apt_repository import add_package, source_line
from tests.hosts import package
from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.node import wait_for
from tests.hosts.updates import ROLLING, UPDATE_S, notes, on_any, writing
from tests.scenarios.consoles import heard, shell

NAME = "lab-microcode"  # a name that calls for a reboot
# On alpha, which starts the update, it restarts the services as the packages of Quire and corosync do.
POSTINST = """#!/bin/sh -e
if [ -e /etc/broken ]; then echo 'this host is broken' >&2; exit 1; fi
if [ "$(hostname)" = alpha ]; then systemctl restart corosync quire-node quire-web; fi
"""


def offer_update(nodes, folder):
    old = add_package(folder, "lab", NAME, "1", {"etc/lab.conf": "one\n"})
    add_package(folder, "lab-security", NAME, "2", {"etc/lab.conf": "two\n", "DEBIAN/postinst": POSTINST})
    archive = package.run("tar", "c", "-C", folder, ".")

    def prepare(node):
        node.run("sh", "-ec", "mkdir /srv/apt; tar xm -C /srv/apt; chmod 755 /srv/apt", stdin=archive)
        node.write("/etc/apt/sources.list", source_line("/srv/apt", "lab-security"))
        node.shell(f"dpkg -i /srv/apt/{old.name}; echo local >/etc/lab.conf")

    in_parallel(prepare, nodes)


def test_three_hosts_are_updated_and_rebooted_and_a_failed_package_stops_the_run(lab, tmp_path):
    alpha, beta, gamma = nodes = lab.cluster_with_nas()[:3]
    offer_update(nodes, tmp_path / "repository")
    gamma.write("/etc/broken", "")
    alpha.api.post("/storage", storage="own", type="dir", path="/mnt/pve/own", content="images", nodes="gamma")

    def start_vm(place):
        node, vmid, storage = place
        node.create_vm(vmid, "button.s", storage)
        node.task(f"/qemu/{vmid}/status/start")
        return node.counter(vmid)

    count, _ = in_parallel(start_vm, [(beta, 100, "nas"), (gamma, 101, "own")])
    plan = {row["node"]: row for row in alpha.api.get("/cluster/updates/plan")}
    assert plan["beta"]["guests"][0]["target"] and not plan["gamma"]["guests"][0]["target"]

    def ended():
        run = on_any(nodes, lambda api: api.get(ROLLING))
        return run if run and run["state"] != "running" else None

    def resets():
        return [node.qemu.events().count("RESET") for node in nodes]

    before = resets()
    alpha.api.post(ROLLING, shutdown=1)
    with writing(nodes) as outcomes:
        run = wait_for("the update stops", ended, UPDATE_S)
        assert run["message"] == f"Stopped at gamma: Installing {NAME} failed. See the task log for the cause."
        assert [each["step"] for each in run["nodes"]] == ["done", "upgrade", "waiting"]
        assert "this host is broken" in gamma.api.task_log(run["nodes"][1]["tasks"]["upgrade"])
        assert [now > then for now, then in zip(resets(), before, strict=True)] == [False, True, False]
        gamma.run("rm", "/etc/broken")
        alpha.api.put(ROLLING, command="resume")
        run = wait_for("the update ends", ended, UPDATE_S)
    assert (run["state"], run["message"]) == ("done", "")

    assert all(now > then for now, then in zip(resets(), before, strict=True))
    assert len(outcomes) > 10 and all(outcomes.values()), outcomes
    for node in nodes:
        node.disconnect()
        assert node.shell(f"dpkg-query -Wf '${{Version}} ' {NAME}; cat /etc/lab.conf") == "2 local\n"
        assert outcomes.keys() <= set(node.run("ls", "/etc/pve").split())
    assert alpha.guests() == {100: ("beta", "running"), 101: ("gamma", "running")}
    assert beta.counter(100) > count and notes(beta, "/mnt/pve/nas", 100) == (1, 0)
    assert notes(gamma, "/mnt/pve/own", 101) == (2, 1)
    assert {(row["packages"], row["reboot_required"], row["error"]) for row in alpha.api.get("/cluster/updates")} == {
        (0, False, "")
    }


@both_releases
def test_the_shell_time_zone_dns_and_shutdown_act_on_the_host(lab):
    alpha = lab.node()
    alpha.api.put("/nodes/alpha/time", timezone="asia/tokyo")
    alpha.api.put("/nodes/alpha/dns", search="Office.example", dns1="127.0.0.53")
    with shell(alpha.api, "alpha", timeout_s=300) as line:
        heard(line, b"# ")
        typed = b"echo $(id -un) $(stty size) $(date +%Z) $(head -2 /etc/resolv.conf)\r"
        line.send(b"1:132:43:0:%d:%b" % (len(typed), typed))
        heard(line, b"root 43 132 JST search office.example nameserver 127.0.0.53")
    wait_for("the shell has ended", lambda: not alpha.run("pgrep", "-x", "login", check=False))
    alpha.api.post("/nodes/alpha/status", command="shutdown")
    wait_for("the host powers off", lambda: "reboot: Power down" in alpha.console())
