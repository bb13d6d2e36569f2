"""From a power cut to the guest's first console line on another node, beside Pacemaker: `script/bench availability`.

Both run on the same three hosts, one after the other, with the same corosync, libvirt, guest and power switch.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from demo.availability import SOON_S, add_fence_device, protected_counter, runs_on, switch_on
from demo.bench.ui import Line
from demo.machines import furnish, lab_of
from demo.noise import noise
from demo.visitor import Visit, eventually, visit
from lab import power
from lab.kernel import LabError

ROUNDS, VMID, PEERS_DOMAIN = 3, 100, "pacemaker-guest"
RESOURCES = """<resources>
<primitive id="guest" class="ocf" provider="heartbeat" type="VirtualDomain">
<instance_attributes id="g"><nvpair id="g1" name="config" value="{xml}"/>
<nvpair id="g2" name="hypervisor" value="qemu:///system"/></instance_attributes>
<meta_attributes id="m"><nvpair id="m1" name="resource-stickiness" value="100"/></meta_attributes>
<operations><op id="o" name="monitor" interval="10s" timeout="30s"/></operations></primitive>
<primitive id="power" class="stonith" type="fence_lab"><instance_attributes id="p">
<nvpair id="p1" name="pcmk_host_list" value="alpha beta gamma"/><nvpair id="p2" name="switch" value="{switch}"/>
</instance_attributes></primitive></resources>"""


def run_availability(first_address: str) -> list[Line]:
    if shutil.which("pacemakerd") is None:
        raise SystemExit(
            "The peer is missing: apt install --no-install-recommends pacemaker pacemaker-cli-utils resource-agents"
        )
    with (
        tempfile.TemporaryDirectory(prefix="quire-a") as state,
        visit(Path(state), 3, "corosync", first_address, hypervisor="libvirt") as here,
        power.powered(lab_of(here), ()),  # the demo has the watchdogs
        noise(f"QUIRE_DEMO={here.state}") as during,
    ):
        here.form()
        furnish(here)
        protected_counter(here, VMID)
        by_watchdog = median_failover_s(here, lambda: runs_on(here.first, VMID), lambda: None)
        by_device = median_failover_s(
            here, lambda: runs_on(here.first, VMID), lambda: [add_fence_device(here, n) for n in here.nodes]
        )
        _hand_to_pacemaker(here)
        peers = median_failover_s(here, lambda: _pacemakers_node(here), lambda: _start_pacemaker(here))
    return [
        Line("power cut → first line elsewhere, by watchdog alone", by_watchdog, "s", 30, during.foreign_share),
        Line("… with a fence device", by_device, "s", 1.3 * peers, during.foreign_share, f"Pacemaker {peers:.1f} s"),
    ]


def median_failover_s(here: Visit, where: Callable[[], str], prepare: Callable[[], object]) -> float:
    taken = []
    for _ in range(ROUNDS):
        prepare()
        victim = eventually("the guest runs", where, SOON_S, pause_s=0.5)
        time.sleep(2)  # corosync at rest
        began_s = time.monotonic()
        lab_of(here).kill(victim)
        eventually("it counts elsewhere", lambda: any(_counts(here, name) for name in here.nodes), SOON_S, 0.02)
        taken.append(time.monotonic() - began_s)
        switch_on(here, victim)
    return statistics.median(taken)


def _counts(here: Visit, name: str) -> bool:
    with contextlib.suppress(OSError, LabError), socket.socket(socket.AF_UNIX) as serial:
        serial.settimeout(10)
        serial.connect(str(lab_of(here).path(name, f"/run/quire/guests/{VMID}/serial0")))
        heard = b""
        while b"count=" not in heard and (piece := serial.recv(4096)):
            heard += piece
        return b"count=" in heard
    return False


def _hand_to_pacemaker(here: Visit) -> None:
    """The same VM under another name: Quire pauses its own VMs on any node but their owner."""
    lab, name = lab_of(here), eventually("the guest runs", lambda: runs_on(here.first, VMID), SOON_S)
    xml = lab.output(name, ["virsh", "dumpxml", "--migratable", f"quire-{VMID}"])
    (here.state / "guest.xml").write_text(xml.replace(f"<name>quire-{VMID}<", f"<name>{PEERS_DOMAIN}<"))
    here.first.delete(f"/cluster/ha/resources/{VMID}")
    time.sleep(2)
    lab.output(name, ["virsh", "destroy", f"quire-{VMID}"])
    _start_pacemaker(here)
    resources = here.state / "resources.xml"
    resources.write_text(RESOURCES.format(xml=here.state / "guest.xml", switch=power.switch_of(lab)))
    here.first.command("cibadmin", "--replace", "--scope", "resources", "--xml-file", str(resources)).check_returncode()


def _start_pacemaker(here: Visit) -> None:
    lab = lab_of(here)
    for name in here.nodes:
        if not any("pacemakerd" in each for each in lab.processes(name).values()):
            if not lab.path(name, "/usr/sbin/fence_lab").exists():
                power.install_agent(lab, name)
            lab.path(name, f"/run/quire/guests/{VMID}").mkdir(parents=True, exist_ok=True)
            lab.spawn(
                name, ["pacemakerd", "-f"], f"{lab.folder(name)}/pacemaker.log", {**os.environ, "PCMK_logfile": "none"}
            )
    eventually(
        "Pacemaker is up", lambda: "Online: [ alpha beta gamma ]" in lab.output("alpha", ["crm_mon", "-1"]), SOON_S, 0.5
    )


def _pacemakers_node(here: Visit) -> str:
    lab = lab_of(here)
    is_at_rest = "S_IDLE" in lab.output("alpha", ["crmadmin", "-S", lab.output("alpha", ["crmadmin", "-qD"]).strip()])
    running = (name for name in here.nodes if f"guest={PEERS_DOMAIN}," in " ".join(lab.processes(name).values()))
    return next(running, "") if is_at_rest else ""
