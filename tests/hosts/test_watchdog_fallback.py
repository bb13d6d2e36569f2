"""A host is reset even if its own watchdog fails, and a chipset's timer is relied on once it has counted."""

from tests.hosts.node import wait_for
from tests.hosts.watchdogs import ORDER, SEND, armed_drivers


def test_softdog_resets_a_host_whose_watchdog_does_nothing(lab):
    node = lab.node()
    node.write("/run/order.py", ORDER)
    node.qemu.execute("watchdog-set-action", {"action": "none"})
    resets = node.qemu.events().count("RESET")

    assert float(node.shell(f"{SEND} 3600")) == 4
    assert armed_drivers(node) == {"i6300ESB timer", "Software Watchdog"}
    node.shell(f"{SEND} 5")
    wait_for("softdog resets the host", lambda: node.qemu.events().count("RESET") > resets)


def test_without_softdog_only_a_timer_that_counts_backs_the_lease(lab):
    node = lab.node()
    node.shell("echo 'install softdog /bin/false' >/etc/modprobe.d/lab.conf; sync")
    node.write("/run/order.py", ORDER)
    assert node.shell(f"{SEND} 3600; sleep 3; {SEND} 3600; {SEND}").split() == ["0.0"] * 3  # i6300esb cannot be read

    node.shell("echo 'blacklist i6300esb' >>/etc/modprobe.d/lab.conf; sync")
    node.power_off()
    node.devices = ["-machine", "q35", "-global", "ICH9-LPC.noreboot=false"]
    node.power_on()
    node.wait_until_booted()
    node.write("/run/order.py", ORDER)
    assert node.shell(f"modprobe -a lpc_ich iTCO_wdt; {SEND} 3600; sleep 3; {SEND} 3600").split() == ["0.0", "8.0"]
    assert armed_drivers(node) == {"iTCO_wdt"}
    resets = node.qemu.events().count("RESET")
    node.shell(f"{SEND} 5")
    wait_for("the chipset resets the host", lambda: node.qemu.events().count("RESET") > resets)
