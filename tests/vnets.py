"""Steps that the tests of VNets share, with BusyBox containers and the VM of `lab/mirror.s`."""

from demo.visitor import eventually

TEMPLATE = "local:vztmpl/busybox.tar.zst"
MIRROR = "10.5.0.100"
CONVERSE = f"i=0; while :; do echo $((i += 1)); usleep 200000; done | nc {MIRROR} 7 >/tmp/echoed"
USE_LEASE = (
    "#!/bin/sh\n[ $1 != bound ] || { ip address add $ip/$mask dev $interface; ip route add default via $router; }"
)


class Shell:
    """A shell in a running container. `run` executes a command on its node and returns the output."""

    def __init__(self, run, vmid, timeout_s):
        self._run, self._vmid, self._timeout_s = run, vmid, timeout_s

    def __call__(self, script):
        return self._run("lxc-attach", "-n", str(self._vmid), "--", "/bin/sh", "-c", f"{{ {script}\n}} 2>&1; true")

    def start(self, script):
        self(f"setsid sh -c '{script}' </dev/null >/dev/null 2>&1 &")

    def pings(self, address):
        return " 0 packets received" not in (said := self(f"ping -c 1 -W 2 {address}")) and "received" in said

    def await_ping(self, address):
        eventually(f"{self._vmid} reaches {address}", lambda: self.pings(address), self._timeout_s, 0.5)

    def request_lease(self):
        self(f"echo '{USE_LEASE}' >/tmp/use-lease; chmod +x /tmp/use-lease; udhcpc -fnq -t 60 -T 2 -s /tmp/use-lease")

    def connect_to_mirror(self):
        """Opens one TCP connection, and keeps sending numbers through it."""

        def answers_arp():
            return "lladdr" in self(f"ping -c 1 -W 1 {MIRROR}; ip neigh show to {MIRROR}")

        eventually("the VM has booted", answers_arp, self._timeout_s, 0.5)
        self.start(CONVERSE)
        self.await_echo()

    def await_echo(self):
        """More numbers return through that connection, and none was lost."""
        before = int(self("cat /tmp/echoed 2>/dev/null | wc -l"))
        eventually("the VM echoes", lambda: len(self._echoed()) > before + 2, self._timeout_s, 0.5)
        numbers = self._echoed()
        assert numbers == [str(each + 1) for each in range(len(numbers))]

    def _echoed(self):
        return self("cat /tmp/echoed 2>/dev/null").split("\n")[:-1]
