"""How a node is run: every setting of `runnode`, and the paths that follow from it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class WebUser:
    """Whom the site runs as when it is a service of its own: its user id, and the group its few files are given to."""

    user_id: int
    group_id: int


@dataclass(frozen=True, slots=True)
class Options:
    """One node's settings. `engine` is "corosync", "loopback" or "simulated"; `wire_path` matters for loopback only,
    `simulated_nodes`, `simulated_links` and `seed` for a simulated cluster."""

    name: str
    state_dir: Path
    address: str
    engine: str = "corosync"
    port: int = 8006
    socket_path: Path | None = None
    wire_path: Path | None = None
    corosync_dir: Path | None = None
    mount: Path | None = None
    password_hash_file: Path | None = None
    web_user: WebUser | None = None
    scrub_every_s: float = 3600.0
    simulated_nodes: int = 3
    simulated_links: int = 2
    simulated_stable: bool = False
    simulated_hardware: bool = False
    seed: int = 1
    hypervisor: str = ""
    watchdog: str = ""
    simulated_system: bool = False
    expects_emulation: bool = False
    ceph_devices: Path | None = None

    @property
    def machines_by(self) -> str:
        """What runs machines: "libvirt", "simulated" or "none"."""
        return self.hypervisor or {"corosync": "libvirt", "simulated": "simulated"}.get(self.engine, "none")

    @property
    def ceph_marker(self) -> Path:
        """Has the fsid that Quire configured this host for."""
        return self.state_dir / "ceph-fsid"

    @property
    def simulates_ceph(self) -> bool:
        is_demo = self.engine != "corosync" or self.simulated_system or self.simulated_hardware
        return is_demo and self.ceph_devices is None

    @property
    def runtime_dir(self) -> Path:
        """On a host it is in RAM, and so can be written while the disk is full."""
        return Path("/run/quire") if self.engine == "corosync" else self.state_dir

    @property
    def log_dir(self) -> Path:
        return Path("/var/log") if self.engine == "corosync" else self.state_dir / "log"

    @property
    def pid_dir(self) -> Path:
        """Where hook scripts for Proxmox VE look for a VM's process ID."""
        return (Path("/run") if self.engine == "corosync" else self.state_dir) / "qemu-server"

    @property
    def storage_runtime(self) -> Path:
        """For the storages' credentials and device links."""
        return self.runtime_dir / "storage"

    @property
    def machines_dir(self) -> Path:
        """Where running machines have their sockets: gone after a restart of the host, as they are."""
        return self.runtime_dir / "guests"

    @property
    def socket(self) -> Path:
        return self.socket_path or self.state_dir / "control.sock"

    @property
    def store(self) -> Path:
        return self.state_dir / "store.db"

    @property
    def configuration_dir(self) -> Path:
        default = Path("/etc/corosync") if self.engine == "corosync" else self.state_dir / "corosync"
        return self.corosync_dir or default

    @property
    def configuration(self) -> Path:
        return self.configuration_dir / "corosync.conf"

    @property
    def authkey(self) -> Path:
        return self.configuration_dir / "authkey"

    @property
    def wire(self) -> Path:
        return self.wire_path or self.state_dir / "wire.sock"

    @property
    def local_storage(self) -> Path:
        """Where the storage `local` lies: every node of one machine has its own."""
        return Path("/var/lib/vz") if self.engine == "corosync" else self.state_dir / "vz"

    @property
    def tls_dir(self) -> Path:
        return self.state_dir / "tls"

    @property
    def journal(self) -> Path:
        return self.state_dir / "workflow.json"

    @property
    def backup_dir(self) -> Path:
        return self.state_dir / "backup"
