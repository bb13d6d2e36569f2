"""`pvecm check` finds the problems of a real host, and the commands that it prints fix them."""

import json

from tests.hosts.node import wait_for

BREAK = """
    systemctl stop lxcfs
    modprobe br_netfilter
    ip link add name vmbr7 type bridge
    iptables -P FORWARD DROP
"""
CHECK_WHILE_THE_WATCHDOG_IS_OPEN = """
    exec 9>/dev/watchdog
    while sleep 5 9>&-; do printf . >&9; done >/dev/null 2>&1 &
    trap 'kill $!; wait; printf V >&9' EXIT
    pvecm check --output-format json 9>&-
"""
FIXABLE = ("host-name", "lxcfs", "forward")


def warnings(findings):
    # The lab has no time server.
    return {
        each["code"]: each
        for each in findings
        if each["severity"] == "warning" and "command" in each and each["code"] != "time-source"
    }


def test_problems_are_reported_and_the_printed_commands_fix_them(lab):
    node = lab.node()
    wait_for("libvirt responds", lambda: "libvirt" not in warnings(node.api.get("/nodes/alpha/checks")))

    node.shell(BREAK)
    findings = json.loads(node.shell(CHECK_WHILE_THE_WATCHDOG_IS_OPEN))
    assert (found := warnings(findings)).keys() == {*FIXABLE}, found
    (watchdog,) = (each["sentence"] for each in findings if each["code"] == "watchdog")
    assert "Another program is using" in watchdog and "softdog" in watchdog

    node.shell("\n".join(found[code]["command"] for code in FIXABLE))
    wait_for("lxcfs has mounted", lambda: "fuse.lxcfs" in node.run("cat", "/proc/mounts"))
    assert warnings(node.api.get("/nodes/alpha/checks")) == {}
    assert node.run("getent", "ahostsv4", "alpha").startswith(f"{node.address} ")
    assert node.run("cat", "/sys/class/watchdog/watchdog0/state").strip() == "inactive"
