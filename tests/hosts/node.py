"""A test host with Quire on it, used as an administrator would: through the REST API and a root shell."""

import json
import time
import urllib.parse

from demo.visitor import Refused, Visited, eventually
from lab import guest
from lab.debian_hosts.host import PASSWORD, TEMPLATE, Host
from lab.kernel import LabError

WAIT_S = 1500  # real seconds; it only ends a run that hangs, so it allows for a busy machine
PAUSE_S = 5  # each request costs an emulated host a TLS handshake
READ_COUNTER = """
import socket, sys
with socket.socket(socket.AF_UNIX) as serial:
    serial.settimeout(10)
    serial.connect(sys.argv[1])
    print(next(line for line in serial.makefile("rb") if line.startswith(b"count="))[6:10].decode())
"""


def wait_for(what, condition, timeout_s=WAIT_S):
    """`condition()`'s result, once it is true. A refused or failed request counts as false."""
    return eventually(what, condition, timeout_s, PAUSE_S)


class Api(Visited):
    """Signs in when needed."""

    def _call(self, method, path, body):
        try:
            return super()._call(method, path, body)
        except Refused as refused:
            if refused.status != 401 or path == "/access/ticket":
                raise
        self.sign_in()
        return super()._call(method, path, body)


class Node(Host):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.api = Api(self.name, f"https://{self.address}:8006", "", [], 0, [], "root@pam", PASSWORD, timeout_s=300)

    def wait_for_api(self):
        wait_for(f"the API of {self.name} answers", lambda: self.api.get("/cluster/status"))

    def finish(self, upid, status="OK"):
        """Wait for a task, which must end with `status`, and return its log."""

        def exit_status():
            self.check_kernel()
            return self.api.get(f"{path}/status").get("exitstatus")

        node = upid.split(":")[1]
        path = f"/nodes/{node}/tasks/{urllib.parse.quote(upid, safe='')}"
        ended = wait_for(f"the end of {upid}", exit_status)
        log = "\n".join(line["t"] for line in self.api.get(f"{path}/log", limit=500))
        assert ended == status, f"{upid} ended with {ended}:\n{log}"
        return log

    def task(self, path, **parameters):
        """POST to a path below this node, and wait for the task."""
        return self.finish(self.api.post(f"/nodes/{self.name}{path}", **parameters))

    def guests(self):
        """VMID → (node, status) of all guests in the cluster."""
        rows = self.api.get("/cluster/resources", type="vm")
        return {row["vmid"]: (row["node"], row["status"]) for row in rows}

    def create_cluster(self):
        self.finish(self.api.post("/cluster/config", clustername="office"))

    def join(self, member):
        information = member.api.get("/cluster/config/join")
        peer = next(row for row in information["nodelist"] if row["name"] == member.name)
        members = len(information["nodelist"]) + 1
        self.set_clock()
        member.set_clock()
        parameters = {"hostname": peer["pve_addr"], "fingerprint": peer["pve_fp"], "password": PASSWORD}
        self.finish(self.api.post("/cluster/config/join", **parameters))
        wait_for(f"{self.name} is online", lambda: len(self.api.online()) == len(member.api.online()) == members)

    def set_clock(self):
        self.run("date", "--set", f"@{time.time():.1f}")

    def create_vm(self, vmid, program="counter.s", storage="local", **settings):
        """A stopped VM whose disk holds a one-sector program from `lab/`, or one named by its absolute path."""
        disk = guest.build(self.folder / "guest.raw", program, guest.SECTOR)
        directory = "/var/lib/vz" if storage == "local" else f"/mnt/pve/{storage}"
        path = f"{directory}/images/{vmid}/vm-{vmid}-disk-0.raw"
        self.write(path, disk.read_bytes())
        self.run("truncate", "--size", str(guest.COUNTER_SIZE), path)
        defaults = {"memory": 32, "serial0": "socket", "vga": "none", "tablet": 0, "boot": "order=virtio0"}
        self.task("/qemu", vmid=vmid, virtio0=f"{storage}:{vmid}/vm-{vmid}-disk-0.raw", **(defaults | settings))

    def create_container(self, vmid, **settings):
        """A stopped Debian 13 container with systemd."""
        self.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, **({"rootfs": "local:1"} | settings))

    def counter(self, vmid):
        """The number that a running `counter.s` prints next."""
        try:
            return int(self.run("python3", "-IS", "-c", READ_COUNTER, f"/run/quire/guests/{vmid}/serial0"), 16)
        except LabError as error:
            for subject in ("status", "chardev", "blockstats", "registers", "pic"):
                command = ("virsh", "qemu-monitor-command", f"quire-{vmid}", "--hmp", f"info {subject}")
                error.add_note(self.run(*command, check=False))
            raise

    def uses_kvm(self, vmid):
        reply = self.run("virsh", "qemu-monitor-command", f"quire-{vmid}", '{"execute": "query-kvm"}')
        return json.loads(reply)["return"]["enabled"]

    def container_state(self, vmid):
        """The state of the container's systemd once its boot has ended: `running` or `degraded`."""
        wait = "until [ -S /run/systemd/private ]; do sleep 1; done; systemctl is-system-running --wait"
        return self.run("pct", "exec", str(vmid), "--", "sh", "-c", wait, check=False).strip()

    def failed_units(self):
        return self.run("systemctl", "list-units", "--failed", "--plain", "--no-legend").splitlines()

    def apparmor_denials(self):
        """Those of the current boot."""
        assert self.run("cat", "/sys/module/apparmor/parameters/enabled").strip() == "Y"
        log = self.run("journalctl", "--boot", "--output=cat", "_TRANSPORT=kernel", "_TRANSPORT=audit")
        return [line for line in log.splitlines() if 'apparmor="DENIED"' in line]
