"""The demo's command line: starts nodes, prints their addresses and the password, and reports when a node exits.

`script/demo` runs it from a checkout, `quire demo` from an installed package. `nodes.py` starts the nodes and
`contents.py` fills them.
"""

from __future__ import annotations

import argparse
import contextlib
import shutil
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from demo.nodes import NAMES, Demo, Ended, end_on_signals, ignore_signals
from demo.places import Places, SimulatedPlace, Trouble, places_for

GUESTS_MAX = 5000
ABOUT = """Runs Quire nodes on this machine and prints their addresses and the password.

    {0}                       three standalone nodes, without root: https://127.0.0.11:8006, ...12, ...13
    {0} --showcase            a cluster with a dozen simulated guests, history, backups and HA
    {0} --simulated 16        one real node and 15 simulated nodes, with changing load and failures
    {0} --engine corosync     real corosync in network namespaces (root); add --hypervisor libvirt for real guests
    {0} --state DIR           keep the nodes' data, and reuse it the next time

Ctrl-C or SIGTERM stops all nodes and, without --state, deletes their data.
"""
STANDALONE = (
    "Click Create Cluster on the Cluster page, copy the Join Information, and paste it into Join Cluster on the other"
    " nodes.",
    "HA needs shared storage: add a Directory storage with the path {state}/shared and mark it as shared.",
)
FAILOVER = "Kill a node: its HA guests restart on the other nodes in about 20 seconds."
FAULTS = "After a minute, nodes and links begin to fail and recover, and HA guests fail over."
NO_QEMU_IMG = "qemu-img is not installed (package qemu-utils): disks must be raw, and snapshots and backups fail."
REAL_CEPH = "Ceph is real: form the cluster, then deploy it on the Ceph page with the network 10.77.1.0/24."
SHARED_LIBVIRT = "All nodes share this machine's libvirt. Migration and HA need --engine corosync."


def arguments(program: str, words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog=program, description=ABOUT.format(program), formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--showcase", action="store_true", help="form a cluster and add sample guests, history, backups and HA")
    add("--guests", type=int, default=0, metavar="COUNT", help="form a cluster and add this many simulated guests")
    add("--nodes", type=int, default=3, choices=range(1, 9), metavar="1..8", help="number of nodes (default: 3)")
    add("--engine", choices=("loopback", "corosync"), default="loopback", help="cluster engine (default: loopback)")
    add("--hypervisor", choices=("libvirt", "simulated", "none"), default="", help="runs guests (default: simulated)")
    add("--simulated", type=int, default=0, choices=range(1, 65), metavar="1..64", help="size of a simulated cluster")
    add("--no-faults", action="store_true", help="with --simulated: no node or link fails")
    add("--seed", type=int, default=1, help="random seed for simulated load and failures")
    add("--state", type=Path, metavar="DIR", help="directory for the nodes' data (default: a temporary one)")
    add("--disk", type=int, default=0, metavar="MIB", help="with corosync: give each node a disk of this size")
    add(
        "--ceph-disks",
        type=int,
        default=0,
        choices=range(1, 9),
        metavar="1..8",
        help="with corosync: use real Ceph, and give each node this many empty disks",
    )
    add("--json", action="store_true", help="print one line of JSON when the demo is ready")
    add(
        "--first-address",
        default="127.0.0.11",
        metavar="IP",
        help="with loopback: the first node's address; the others follow (default: 127.0.0.11)",
    )
    chosen = parser.parse_args(words)
    if not 0 <= chosen.guests <= GUESTS_MAX:
        parser.error(f"--guests must be between 0 and {GUESTS_MAX}")
    if (chosen.showcase or chosen.guests) and chosen.hypervisor not in ("", "simulated"):
        parser.error("--showcase and --guests need --hypervisor simulated")
    if chosen.no_faults and not chosen.simulated:
        parser.error("--no-faults needs --simulated")
    if chosen.ceph_disks and (chosen.engine != "corosync" or chosen.simulated):
        parser.error("--ceph-disks needs --engine corosync")
    if chosen.ceph_disks and (chosen.showcase or chosen.guests or chosen.disk):
        parser.error("--ceph-disks cannot be combined with --showcase, --guests or --disk")
    return chosen


def run(chosen: argparse.Namespace) -> int:
    """Runs until a signal stops it. Returns the exit code."""
    kept = chosen.state is not None
    state = chosen.state.resolve() if kept else Path(tempfile.mkdtemp(prefix="quire-demo-"))
    try:
        demo = Demo(state, _places(chosen, state), keep=kept, hypervisor=_hypervisor(chosen), options=_options(chosen))
    except Trouble as trouble:
        _report(str(trouble))
        return 1
    try:
        end_on_signals()
        with contextlib.ExitStack() as watchdogs:
            _start(demo, chosen, watchdogs)
            print(demo.as_json() if chosen.json else demo.as_text(*_introduction(demo, chosen)), flush=True)
            watch(demo)
    except Trouble as trouble:
        _report(str(trouble))
        return 1
    except Ended:
        return 0
    finally:
        ignore_signals()
        demo.stop()


def watch(demo: Demo) -> NoReturn:
    """Report nodes that exit or are restarted. Runs until a signal raises Ended."""
    running = {node.place.name for node in demo.nodes}
    while True:
        for name in demo.places.reboot_reset_hosts():
            _report(f"the watchdog has reset the host of {name}")
        for node in demo.refresh():
            name = node.place.name
            if name in running and not node.alive:
                running.remove(name)
                _report(f"{name} has exited. Restart it with: {node.place.folder / 'run'}")
            elif name not in running and node.alive:
                running.add(name)
                _report(f"{name} is running again. Kill it with: kill -9 {demo.places.pid_of(node.pid)}")
        time.sleep(0.3 if len(running) == len(demo.nodes) else 1.0)


def _hypervisor(chosen: argparse.Namespace) -> str:
    return chosen.hypervisor or "simulated"


def _options(chosen: argparse.Namespace) -> tuple[str, ...]:
    """More options for runnode."""
    if chosen.simulated:
        return ("--simulated-stable",) if chosen.no_faults else ()
    return ("--simulated-hardware", "--seed", str(chosen.seed)) if chosen.showcase or chosen.guests else ()


def _places(chosen: argparse.Namespace, state: Path) -> Places:
    if chosen.simulated:
        return SimulatedPlace(state, chosen.first_address, chosen.simulated, chosen.seed)
    names = list(NAMES[: chosen.nodes])
    return places_for(
        chosen.engine, state, names, chosen.first_address, chosen.disk, _hypervisor(chosen), chosen.ceph_disks
    )


def _start(demo: Demo, chosen: argparse.Namespace, watchdogs: contextlib.ExitStack) -> None:
    from demo.contents import Contents  # needs the packages that script/demo installs after it has read the options

    contents = Contents(
        demo=demo,
        hypervisor=_hypervisor(chosen),
        showcase=chosen.showcase,
        guests=chosen.guests,
        simulated=chosen.simulated,
        seed=chosen.seed,
        report=lambda step: _report(f"{step} ..."),
    )
    demo.prepare()
    watchdogs.enter_context(demo.places.watchdogs())
    contents.before_start()
    demo.start_nodes()
    contents.after_start()


def _introduction(demo: Demo, chosen: argparse.Namespace) -> tuple[str, list[str]]:
    """The first line, and hints for what to try."""
    count, hypervisor = len(demo.nodes), _hypervisor(chosen)
    hints = []
    if chosen.simulated:
        title = f"A simulated cluster of {chosen.simulated} is running (seed {chosen.seed})."
        hints += [] if chosen.no_faults or chosen.simulated == 1 else [FAULTS]
    elif chosen.showcase or chosen.guests:
        title = f"A {count}-node cluster is running on this machine."
        hints += [FAILOVER] if chosen.showcase and count >= 3 else []
    elif count > 1:
        title = f"{count} standalone nodes are running on this machine."
        hints += [each.format(state=demo.state) for each in STANDALONE]
    else:
        title = "One standalone node is running on this machine."
    if hypervisor == "libvirt" and chosen.engine != "corosync" and count > 1:
        hints.append(SHARED_LIBVIRT)
    if chosen.ceph_disks:
        hints.append(REAL_CEPH)
    if not chosen.simulated and not shutil.which("qemu-img"):
        hints.append(NO_QEMU_IMG)
    guests = {"simulated": "Guests are simulated.", "libvirt": "Guests run on libvirt and LXC."}.get(hypervisor, "")
    return f"{title} {guests}".strip(), hints


def _report(message: str) -> None:
    print(f"demo: {message}", file=sys.stderr, flush=True)
