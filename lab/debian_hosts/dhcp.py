"""A DHCP server for the hosts' network `lan`, in the caller's network namespace."""

from __future__ import annotations

import contextlib
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from lab.debian_hosts.switch import NETWORKS
from lab.kernel import until

GATEWAY = f"{NETWORKS['lan']}.1"
POOL = f"{NETWORKS['lan']}.100,{NETWORKS['lan']}.199"
START_S = 60


@dataclass(frozen=True)
class Server:
    folder: Path
    process: subprocess.Popen[bytes]

    def log(self) -> str:
        return (self.folder / "dnsmasq.log").read_text()

    def reserve(self, address: str) -> None:
        """Give this leased address only to the client ID that has it now, or to its MAC address if it sent none.

        dnsmasq otherwise chooses by MAC address, and would hide a changed client ID.
        """
        leases = self.folder / "leases"
        until(lambda: f" {address} " in leases.read_text(), START_S, f"{address} is not leased")
        _, mac, _, _, client = next(line for line in leases.read_text().splitlines() if f" {address} " in line).split()
        self.assign(mac if client == "*" else f"id:{client}", address)

    def assign(self, client: str, address: str) -> None:
        """Replace the reservation. `client` is a MAC address, or `id:` and a client ID."""
        (self.folder / "hosts").write_text(f"{client},{address}\n")
        reads = self.log().count("/hosts\n")
        self.process.send_signal(signal.SIGHUP)
        until(lambda: self.log().count("/hosts\n") > reads, START_S, "dnsmasq did not read the reservation")


@contextlib.contextmanager
def serving(folder: Path) -> Iterator[Server]:
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("hosts", "dnsmasq.log"):
        (folder / name).touch()
    command = [
        *("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--user=root", "--port=0"),
        *("--interface=lan", "--bind-interfaces", "--no-ping", "--no-hosts", "--dhcp-authoritative"),
        f"--dhcp-range={POOL},12h",
        f"--dhcp-option=option:router,{GATEWAY}",
        f"--dhcp-leasefile={folder}/leases",
        f"--dhcp-hostsfile={folder}/hosts",
        f"--log-facility={folder}/dnsmasq.log",
    ]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
        try:
            server = Server(folder, process)
            until(lambda: "/hosts\n" in server.log(), START_S, "dnsmasq did not start")
            yield server
        finally:
            process.terminate()
