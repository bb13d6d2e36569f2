"""The hosts of a campaign: their power, disks, clocks and addresses, and the node on each of them."""

import contextlib
import functools
import http.client
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse
import uuid
from pathlib import Path

from cluster.node.access.passwords import prepare_hash
from demo import connections
from demo.nodes import NAMES, SIMULATED_SYSTEM, USER
from demo.places import MOUNT, OWN_STATE, PORT
from demo.visitor import ROOT, Refused, Visited
from lab import disks, faults, power, processes
from lab.hosts import LINKS_NETWORK, MANAGEMENT_NETWORK, Lab
from lab.kernel import ip_batch
from tests import preloaded
from tests.releases import before

PROGRAM = str(Path(__file__).with_name("node.py"))
NODES_MAX, DISK_MIB, PASSWORD = 5, 96, "campaign"
QDEVICE = "arbiter"  # a host without a node
INTERFACES = ("link0", "link1", "mgmt0")
RENUMBERED = 100  # the distance between an interface's two addresses
CALL_S = 20.0
UNANSWERED = (OSError, http.client.HTTPException, subprocess.TimeoutExpired)
FAILURES = (Refused, *UNANSWERED)


class Host(Visited):
    """`name` identifies the host. Its node may have been renamed: see `node`."""

    def __init__(self, site, name):
        folder = site.folder / name
        folder.mkdir()
        super().__init__(name, "", str(folder / "control.sock"), [], 0, [], USER, PASSWORD, MOUNT, timeout_s=CALL_S)
        self.site, self.lab, self.log = site, site.lab, folder / "node.log"
        self.checkout, self.variables = site.checkout, {}
        self.suffixes = dict.fromkeys(INTERFACES, self.lab.number(name))
        self.set_clock(0)

    def __repr__(self):
        return self.name

    __eq__, __hash__ = object.__eq__, object.__hash__

    @property
    def is_on(self):
        return self.lab.init_pid(self.name) is not None

    @property
    def node(self):
        return Path(os.readlink(self.path(f"{MOUNT}/local"))).name

    @property
    def is_clustered(self):
        return self.path("/etc/corosync/corosync.conf").exists()

    def path(self, inside):
        if not self.is_on:
            raise OSError(f"{self} is off")
        return self.lab.path(self.name, inside)

    def pids(self, pattern=""):
        return [pid for pid, command in self.lab.processes(self.name).items() if re.match(pattern, command)]

    def loaded_version(self):
        """The version of corosync.conf that corosync uses, or None if it does not run."""
        found = re.search(r"= (\d+)", self.command("corosync-cmapctl", "-g", "totem.config_version").stdout)
        return int(found[1]) if found else None

    # --- addresses and clock ------------------------------------------------------------------------------------------

    def address(self, interface):
        network = f"{MANAGEMENT_NETWORK}.{self.lab.management}"
        if interface != "mgmt0":
            network = f"{LINKS_NETWORK}.{interface[-1]}"
        return f"{network}.{self.suffixes[interface]}"

    @property
    def links(self):
        return {each: self.address(each) for each in INTERFACES[:2]}

    def renumber(self, interfaces):
        for interface in interfaces:
            old = self.address(interface)
            self.suffixes[interface] = (self.suffixes[interface] + RENUMBERED) % (2 * RENUMBERED)
            lines = [f"addr del {old}/24 dev {interface}", f"addr add {self.address(interface)}/24 dev {interface}"]
            ip_batch(self.lab.netns(self.name), lines)

    def set_clock(self, offset_s):
        self.clock_offset_s = offset_s
        draft = self.site.folder / "clock"
        draft.write_text(str(offset_s))
        draft.replace(self.site.folder / f"{self.name}.clock")

    # --- power and processes ------------------------------------------------------------------------------------------

    def cut_power(self):
        if self.is_on:
            faults.cut_power(self.lab, [self.name])
            disks.wait_free(self.lab.image(self.name))

    def shut_down(self):
        """Unlike a power cut, this writes everything to the disk."""
        if self.is_on:
            self.lab.kill(self.name)
            disks.wait_free(self.lab.image(self.name))

    def power_on(self):
        if not self.is_on:
            self.lab.start(self.name)
            self.start_daemon()

    def erase(self):
        """Leaves a new, empty server that is switched off."""
        self.cut_power()
        os.unlink(self.lab.image(self.name))
        disks.make(self.lab.image(self.name), DISK_MIB)
        shutil.rmtree(Path(self.lab.folder(self.name), "varlib/vz"), ignore_errors=True)
        self.checkout, self.variables, self.headers = self.site.checkout, {}, {}
        self.set_clock(0)

    def send(self, number, pattern=""):
        pids = [pid for pid in self.pids(pattern) if pid != self.lab.init_pid(self.name)]
        for pid in pids:
            processes.send(pid, number)
        return pids

    def stop_daemon(self, number=signal.SIGKILL):
        assert not processes.wait_gone(self.send(number, r"\S+ \S+/node\.py "), 60), f"the daemon of {self} stays"

    def restart_daemon(self, number=signal.SIGTERM):
        if self.is_on:
            self.stop_daemon(number)
            self.start_daemon()

    def start_daemon(self):
        self.enter, self.url = self.lab.enter(self.name), f"https://{self.address('mgmt0')}:{PORT}"
        options = {
            "name": self.name,
            "state": OWN_STATE,
            "socket": self.socket,
            "address": self.address("mgmt0"),
            "password-hash-file": str(self.site.folder / "password.hash"),
            "engine": "corosync",
            "mount": MOUNT,
            "hypervisor": "simulated",
            "watchdog": power.watchdog_of(self.lab, self.name),
        }
        words = [PROGRAM, str(self.checkout), "runnode", "--web"]
        words += [word for name, value in options.items() for word in (f"--{name}", value)]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("QUIRE_")}
        environment |= {SIMULATED_SYSTEM: "1", "CAMPAIGN_FOLDER": str(self.site.folder), "CAMPAIGN_HOST": self.name}
        environment |= preloaded.KEPT | self.variables
        if self.checkout != ROOT or self.variables:
            self.lab.spawn(self.name, [sys.executable, *words], str(self.log), environment)
            return
        with open(os.devnull, "rb") as nothing, open(self.log, "ab") as log:
            streams = [nothing.fileno(), log.fileno(), log.fileno()]
            preloaded.start(words, environment, streams, "site", beside=self.lab.init_pid(self.name))

    # --- the node, as users reach it ----------------------------------------------------------------------------------

    def _call(self, method, path, body):
        if not self.is_on:
            raise OSError(f"{self} is off")
        try:
            return super()._call(method, path, body)
        except Refused as refused:
            if refused.status != 401 or path == "/access/ticket":
                raise
        self.sign_in()
        return super()._call(method, path, body)

    def status_with(self, headers):
        """The HTTP status that a client with these credentials gets."""
        path = "/api2/json/version"
        return connections.request(self.url, "GET", path, None, headers, keep=False, timeout_s=CALL_S).status

    def page(self, path="/datacenter/cluster"):
        cookie = {"Cookie": "=".join(self.browser_cookie())}
        return connections.request(self.url, "GET", path, None, cookie, keep=False, timeout_s=CALL_S).body.decode()

    def task_result(self, upid):
        """None while the task is running."""
        status = self.get(f"/nodes/{upid.split(':')[1]}/tasks/{urllib.parse.quote(upid, safe='')}/status")
        return status["exitstatus"] if status["status"] == "stopped" else None

    def run_tool(self, *words):
        """`pvecm` or `quire`, of the release that this host runs."""
        program, *words = map(str, words)
        start = [sys.executable, "-m", "quire", words.pop(0)] if program == "quire" else [f"{ROOT}/.venv/bin/{program}"]
        if not self.is_on:
            raise OSError(f"{self} is off")
        done = self.command("env", "-C", str(ROOT), *start, "--socket", self.socket, *words, timeout_s=3 * CALL_S)
        if done.returncode:
            raise Refused(done.returncode, done.stderr.strip(), {})
        return done.stdout


class Site:
    """All hosts, which begin switched off. `checkout` has the release that they run."""

    def __init__(self, folder, lab, watchdogs, checkout):
        self.folder, self.lab, self.checkout, self._watchdogs = folder, lab, checkout, watchdogs
        for name in ("guests", "records", "nas"):
            (folder / name).mkdir()
        (folder / "password.hash").write_text(prepare_hash(PASSWORD, cheap=True) + "\n")
        self.hosts = [Host(self, name) for name in NAMES[:NODES_MAX]]
        for host in self.hosts:
            lab.kill(host.name)

    def __getitem__(self, name):
        return next(host for host in self.hosts if host.name == name)

    @functools.cached_property
    def previous_release(self):
        before.unpack(f"{before.VERSION}.tar.xz", self.folder / "previous")
        return self.folder / "previous"

    def host_at(self, address):
        return self.hosts[int(address.rpartition(".")[2]) % RENUMBERED - 1]

    def finish_reboots(self):
        """Boots the hosts that their watchdog has reset or whose node has requested a reboot, and returns them."""
        rebooted = []
        for host in self.hosts:
            with contextlib.suppress(OSError):
                marker = host.path(f"{OWN_STATE}/simulated-reboot")
                if time.time() - marker.stat().st_mtime > 0.5:  # the response to the request is sent first
                    marker.unlink()
                    host.stop_daemon(signal.SIGTERM)
                    host.shut_down()
                    rebooted.append(host)
            if host.name in self._watchdogs.resets and not host.is_on:
                self._watchdogs.resets.remove(host.name)
                rebooted.append(host)
        return rebooted


@contextlib.contextmanager
def site_of(checkout=ROOT):
    folder = Path(tempfile.mkdtemp(prefix="quire-c"))
    lab = Lab(f"life{uuid.uuid4().hex[:8]}", [*NAMES[:NODES_MAX], QDEVICE], str(folder / "lab"))
    try:
        lab.up(links=2, management=True, private=["/etc/corosync", OWN_STATE], disk_mib=DISK_MIB)
        with power.with_watchdogs(lab, NAMES[:NODES_MAX]) as watchdogs:
            yield Site(folder, lab, watchdogs, checkout)
    finally:
        connections.close_idle()
        lab.down()
        shutil.rmtree(folder, ignore_errors=True)
