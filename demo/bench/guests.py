"""What machines cost and how soon they are there, beside plain QEMU and virsh: `script/bench guests`.

The lab's guest on real libvirt in two hosts; for the list of two hundred, four nodes with pretended machines.
"""

from __future__ import annotations

import contextlib
import random
import shlex
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree as ET

from playwright.sync_api import Browser, Page

from cluster.errors import QuireError
from demo import browser as chrome
from demo import pages
from demo.bench.ui import Line, Readings
from demo.machines import IMAGE, Machine, furnish, lab_of
from demo.noise import TICKS_PER_S, noise, pss_mib, used_ticks
from demo.visitor import Visit, Visited, eventually, visit
from lab import guest

ROUNDS, CHANGES, AT_REST, AT_ONCE = 5, 100, 10, 20
REST_S, SOON_S = 20.0, 60.0
# When the state on a machine's page has changed and is on the screen.
NEXT_STATE = """() => { const word = () => document.querySelector('#guest-heading .status').textContent;
  const before = word();
  window.painted = new Promise((done) => new MutationObserver((_, observer) => {
    if (word() === before) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => done(Date.now() / 1000)));
  }).observe(document.body, {subtree: true, childList: true, characterData: true})); }"""


def run_guests(first_address: str) -> list[Line]:
    lines: list[Line] = []
    with (
        chrome.chromium() as browser,
        tempfile.TemporaryDirectory(prefix="quire-g") as state,
        visit(Path(state), 2, "corosync", first_address, hypervisor="libvirt") as here,
    ):
        here.form()
        furnish(here)
        for part in (at_rest, first_line, painted, at_once):
            with noise(f"QUIRE_DEMO={here.state}") as during:
                read = list(part(here, browser))
            lines += [Line(*each[:4], during.foreign_share, each[4]) for each in read]
    return lines


@contextlib.contextmanager
def signed_in(browser: Browser, node: Visited) -> Iterator[Page]:
    with contextlib.closing(chrome.visitor_context(browser, viewport={"width": 1440, "height": 900})) as context:
        pages.sign_in(page := context.new_page(), node.url, node.user, node.password)
        yield page


def percent_of_core(node: Visited) -> float:
    began_s, ticks = time.monotonic(), used_ticks(node.pid)
    time.sleep(REST_S)
    return 100 * (used_ticks(node.pid) - ticks) / TICKS_PER_S / (time.monotonic() - began_s)


def at_rest(here: Visit, _browser: Browser) -> Readings:
    with tempfile.TemporaryDirectory(prefix="quire-g") as state, visit(Path(state), 2, "corosync") as bare:
        bare.form()
        machines = [Machine(here.first, 500 + number).create() for number in range(AT_REST)]
        machines[-1].ask()
        time.sleep(5)  # the processes that made the disks end, and their time is then counted as the daemon's
        with ThreadPoolExecutor() as together:
            without, with_them = together.map(percent_of_core, (bare.first, here.first))
        more_mib = pss_mib(here.first.pid) - pss_mib(bare.first.pid)
    name = f"daemon with libvirt and {AT_REST} guests at rest, more than without"
    yield f"{name}: processor", with_them - without, "% of a core", 1, f"{with_them:.1f} and {without:.1f} %"
    yield f"{name}: memory", more_mib, "MiB", 40, ""
    for machine in machines:
        machine.do("status/stop")


def first_line(here: Visit, browser: Browser) -> Readings:
    """The peers start the same machine, from the disks that are there by then."""
    alpha, ours, by_virsh, by_qemu = here.first, [], [], []
    with signed_in(browser, alpha) as page:
        for vmid in range(100, 100 + ROUNDS):
            machine, xml = Machine(alpha, vmid), here.state / "domain.xml"
            ours.append(_by_the_dialog(page, machine))
            xml.write_text(alpha.command("virsh", "dumpxml", "--migratable", f"quire-{vmid}").stdout)
            machine.do("status/stop")
            serial = lab_of(here).path(alpha.name, f"/run/quire/guests/{vmid}/serial0")
            by_virsh.append(_by_command(alpha, ["virsh", "create", str(xml)], serial))
            machine.do("status/stop")
            by_qemu.append(_by_command(alpha, _plain_qemu(ET.parse(xml).getroot(), vmid), serial))
            alpha.command("pkill", "--pidfile", "/run/plain.pid")
    qemu_s, virsh_s = statistics.median(by_qemu), statistics.median(by_virsh)
    beside = f"qemu {qemu_s:.2f} s, virsh {virsh_s:.2f} s; medians of {ROUNDS}"
    yield "click Create → the guest's first console line", statistics.median(ours), "s", round(qemu_s + 1, 2), beside


def _by_the_dialog(page: Page, machine: Machine) -> float:
    page.goto(f"{machine.node.url}/datacenter/machines")
    pages.await_live(page)
    page.locator("#create-button").click()
    page.locator(":popover-open").get_by_role("button", name="Create VM").click()
    dialog = page.get_by_role("dialog")
    for label, value in {"Name": "bench", "Cores": "1", "Memory (MiB)": "32", "Disk size": "1"}.items():
        dialog.get_by_label(label).fill(value)
    dialog.get_by_label("Image", exact=True).select_option(IMAGE)
    dialog.get_by_label("Node", exact=True).select_option(machine.node.name)

    def answers() -> object:
        with contextlib.suppress(QuireError):  # it does not run yet
            return machine.ask()

    began_s = time.monotonic()
    dialog.locator("[type=submit]").dispatch_event("click")
    eventually("the guest answers", answers, SOON_S)
    return time.monotonic() - began_s


def _plain_qemu(domain: ET.Element, vmid: int) -> list[str]:
    disk, disc = (each.attrib["file"] for each in domain.iterfind("devices/disk/source"))
    accelerator = "kvm" if domain.get("type") == "kvm" else "tcg"
    return shlex.split(
        f"qemu-system-x86_64 -daemonize -pidfile /run/plain.pid -accel {accelerator}"
        " -nodefaults -m 32 -display none -device VGA -usb -device usb-tablet -nic user,model=virtio-net-pci"
        f" -device virtio-scsi-pci -drive if=none,id=disk,file={disk} -device scsi-hd,drive=disk,bootindex=1"
        f" -drive if=none,id=disc,format=raw,readonly=on,file={disc} -device scsi-cd,drive=disc"
        f" -serial unix:/run/quire/guests/{vmid}/serial0,server=on,wait=off"
    )


def _by_command(node: Visited, command: list[str], serial: Path) -> float:
    began_s = time.monotonic()
    subprocess.run([*node.enter, *command], stdout=subprocess.DEVNULL, check=True, timeout=SOON_S)
    with socket.socket(socket.AF_UNIX) as line:
        line.connect(str(serial))
        guest.ask(line)
    return time.monotonic() - began_s


def painted(here: Visit, browser: Browser) -> Readings:
    """From the command to a virsh that is connected already, to the other node's page."""
    machine, took_ms, dice = Machine(here.first, 600).create(), [], random.Random(1)
    virsh = [*here.first.enter, "virsh", "--quiet", "--connect", "qemu:///system"]
    with (
        subprocess.Popen(virsh, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as shell,
        signed_in(browser, here["beta"]) as page,
    ):
        page.goto(f"{here['beta'].url}/machines/600")
        pages.await_live(page)
        for turn in ("suspend", "resume") * (CHANGES // 2):
            page.evaluate(NEXT_STATE)
            time.sleep(dice.uniform(0.4, 0.6))
            began_s = time.time()
            print(f"{turn} quire-600", file=shell.stdin, flush=True)
            took_ms.append((page.wait_for_function("() => window.painted").json_value() - began_s) * 1000)
    machine.do("status/stop")
    median = f"median {statistics.median(took_ms):.0f} ms, of {CHANGES}"
    yield "state change in QEMU → pixel on another node, p99", chrome.percentile(took_ms, 0.99), "ms", 150, median


def _make(here: Visit, count: int, **settings: object) -> list[str]:
    """Through all nodes at once, with IDs from `nextid` as clients get them. → how each ended."""
    nodes = list(here.nodes.values())

    def make(number: int) -> str:
        node = nodes[number % len(nodes)]
        given = {"vmid": node.get("/cluster/nextid"), "name": f"many-{number}", "memory": 32, **settings}
        return node.task_end(node.post(f"/nodes/{node.name}/qemu", **given))

    with ThreadPoolExecutor(AT_ONCE) as threads:
        return list(threads.map(make, range(count)))


def at_once(here: Visit, _browser: Browser) -> Readings:
    began_s = time.monotonic()
    ended = _make(here, AT_ONCE, scsi0=f"shared:0,import-from={IMAGE},format=qcow2")
    ids = {row["vmid"] for row in here.first.get("/cluster/resources", type="vm") if row["name"].startswith("many-")}
    missing = AT_ONCE - min(len(ids), ended.count("OK"))
    yield f"{AT_ONCE} creates at once: failed", missing, "", 0, f"{len(ids)} ids in {time.monotonic() - began_s:.1f} s"
