"""The watchdog's unit on one host with a watchdog driver. A single node holds no lease, so the test arms it."""

from tests.hosts.node import wait_for
from tests.hosts.watchdogs import ORDER, SEND

UNIT = "quire-watchdog"


def test_a_restart_neither_resets_the_host_nor_prevents_fencing(lab):
    node = lab.node()
    node.write("/run/order.py", ORDER)
    resets = node.qemu.events().count("RESET")

    def state():
        pid = node.run("systemctl", "show", "--value", "--property=MainPID", UNIT)
        return int(pid), node.run("cat", "/sys/class/watchdog/watchdog0/state").strip()

    assert float(node.shell(f"{SEND} 3600")) == 4
    armed = state()
    assert "Operation refused" in node.shell(f"! systemctl restart {UNIT} 2>&1")
    assert state() == armed

    node.shell(f"systemctl kill {UNIT}; sleep 6")  # longer than the watchdog's timeout, by the host's clock
    pid, device = state()
    assert pid not in (0, armed[0]) and device == "active"

    node.shell(SEND)
    wait_for("the watchdog is disarmed", lambda: state() == (0, "inactive"))
    assert node.qemu.events().count("RESET") == resets

    node.shell(f"{SEND} 10; systemctl kill {UNIT}")
    wait_for("the end of the lease resets the host", lambda: node.qemu.events().count("RESET") > resets)
