"""`python node.py CHECKOUT runnode OPTIONS`: a node of any release, with a settable clock and observable guests.

A simulated VM gets a process of its own. Like QEMU, that process outlives the daemon, ends with its host, and is killed
by the real watchdog. It holds a lock on a file that all hosts share, so every running copy is visible from outside.

This file imports nothing from `tests/`, which an earlier release does not have.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import runpy
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

CLOCK_POLL_S, TRASH_POLL_S, PENDING_JOIN_S = 0.2, 0.3, 45.0
IDLE = ("sh", "-c", "while :; do kill -STOP $$; done")
PR_CAPBSET_DROP, CAP_SYS_NICE = 24, 23


def live_records(folder, pattern="*.*"):
    """The records of the guest processes that exist, by guest ID and host."""
    found = {}
    for path in Path(folder, "guests").glob(pattern):
        with open(path) as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                guest_id, host = path.name.split(".")
                found[int(guest_id), host] = json.loads(Path(folder, "records", path.name).read_text())
    return found


def running_copies(folder, pattern="*.*"):
    return sorted(key for key, record in live_records(folder, pattern).items() if record["is_running"])


def follow_clock(path):
    """The file holds the offset of this host's clock in seconds."""
    import time_machine

    boot_s, applied, travel = time.time() - time.monotonic(), 0, None

    def apply():
        nonlocal applied, travel
        offset_s = int(path.read_text())
        if offset_s != applied:
            applied, destination = offset_s, boot_s + time.monotonic() + offset_s
            if travel is None:
                travel = time_machine.travel(destination).start()
            else:
                travel.move_to(destination)

    def follow():
        while True:
            time.sleep(CLOCK_POLL_S)
            apply()

    apply()
    threading.Thread(target=follow, daemon=True).start()


def give_guests_processes(folder, host):
    from cluster.hypervisor import simulated
    from cluster.hypervisor.base import Run
    from cluster.node.availability import driver
    from cluster.node.guests import assembly

    class Hypervisor(simulated.SimulatedHypervisor):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            self._pids, self._children = {}, []
            for (guest_id, _), record in live_records(folder, f"*.{host}").items():
                run, memory = Run.RUNNING if record["is_running"] else Run.PAUSED, 32 << 20
                workload = simulated.Workload(guest_id, 1, memory)
                self._machines[guest_id] = simulated._Machine(record["xml"], run, time.time(), memory, workload)
                self._pids[guest_id] = record["pid"]

        async def running(self):
            self._children = [child for child in self._children if child.poll() is None]
            for guest_id in [each for each in self._machines if not live_records(folder, f"{each}.{host}")]:
                self.end(guest_id, "crashed")
            return await super().running()

        def _notify(self, guest_id, run, reason=""):
            if run is Run.STOPPED:
                self._record(guest_id, "", is_running=False)
                with contextlib.suppress(ProcessLookupError):
                    os.kill(self._pids.pop(guest_id), signal.SIGKILL)
            else:
                self._keep(guest_id, run is Run.RUNNING)
            super()._notify(guest_id, run, reason)

        def _keep(self, guest_id, is_running):
            xml = self._machines[guest_id].xml
            if guest_id not in self._pids:
                self._record(guest_id, xml, is_running=False)
                with open(folder / f"guests/{guest_id}.{host}", "w") as lock:
                    fcntl.flock(lock, fcntl.LOCK_EX)
                    words = [*IDLE, "-name", f"guest=quire-{guest_id}"]
                    self._children.append(subprocess.Popen(words, pass_fds=[lock.fileno()], start_new_session=True))
                self._pids[guest_id] = self._children[-1].pid
            self._record(guest_id, xml, is_running)
            if len(copies := running_copies(folder, f"{guest_id}.*")) > 1:
                with open(folder / "duplicates", "a") as log:
                    print(f"guest {guest_id} runs on {' and '.join(name for _, name in copies)}", file=log)

        def _record(self, guest_id, xml, is_running):
            draft = folder / f"records/{host}"
            draft.write_text(json.dumps({"xml": xml, "is_running": is_running, "pid": self._pids.get(guest_id)}))
            draft.replace(folder / f"records/{guest_id}.{host}")

    class Watchdog(driver.HostWatchdog):
        def __init__(self, _kill):
            device = sys.argv[sys.argv.index("--watchdog") + 1]
            super().__init__(Path("/run/quire/watchdog.sock"), device, lambda sid: f"guest=quire-{sid[3:]}")

        async def enforce(self):
            """The watchdog process does that."""

    assembly.SimulatedHypervisor, driver.SimulatedWatchdog = Hypervisor, Watchdog


def deny_realtime_priority():
    """corosync spins while it waits for the QDevice. On shared processors, it would starve the QDevice for minutes."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_CAPBSET_DROP, CAP_SYS_NICE, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "CAP_SYS_NICE cannot be dropped")


def main():
    deny_realtime_priority()
    checkout = sys.argv.pop(1)
    if "cluster" not in sys.modules:  # a forked node has its modules already
        sys.path[0] = checkout
    folder, host = Path(os.environ["CAMPAIGN_FOLDER"]), os.environ["CAMPAIGN_HOST"]
    follow_clock(folder / f"{host}.clock")
    give_guests_processes(folder, host)
    from cluster.membership.join import add_node
    from cluster.node.guests.lifecycle import deleted

    # Both take minutes in production, which no step lasts.
    deleted.LOOK_EVERY_S = TRASH_POLL_S
    add_node.PENDING_S = float(os.environ.get("CAMPAIGN_PENDING_JOIN_S", PENDING_JOIN_S))
    runpy.run_path(f"{checkout}/manage.py", run_name="__main__")


if __name__ == "__main__":
    main()
