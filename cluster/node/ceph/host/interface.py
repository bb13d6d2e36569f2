"""What Quire needs from a host to run Ceph. Every change can be repeated, also after it was interrupted."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from cluster.ceph.disks import Disk, LocalOsd, OsdSpec
from cluster.ceph.maps import Daemon

Log = Callable[[str], None]


class CephHost(Protocol):
    async def installed_version(self) -> str:
        """Such as 18.2.7. Empty unless all server packages are installed."""

    async def available_version(self) -> str:
        """The version that `install` would leave; empty if apt knows none."""

    async def install(self, log: Log) -> None: ...

    async def addresses(self) -> list[str]:
        """With their prefix lengths."""

    async def fsid(self) -> str:
        """Of the cluster that this host is configured for, if any."""

    async def configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        """Writes ceph.conf and the given keyrings: of client.admin, client.bootstrap-osd and client.crash.

        `bucket` is the CRUSH host for its OSDs, unless Ceph's configuration has another location.
        Raises Conflict if the host is configured for another cluster."""

    async def daemons(self) -> dict[Daemon, bool]:
        """The daemons that have data on this host, and whether each runs."""

    async def create_monitor(self, name: str, fsid: str, members: Mapping[str, str], keyring: str) -> None:
        """Creates its data unless that exists. `members` has the IP address of every monitor, including this one."""

    async def create_service(self, daemon: Daemon, keyring: str) -> None:
        """Creates the data of a manager or metadata server."""

    async def start(self, daemon: Daemon) -> None:
        """Starts it now and at every boot."""

    async def stop(self, daemon: Daemon) -> None:
        """Returns when it has exited. It starts again at the next boot."""

    async def remove(self, daemon: Daemon) -> None:
        """Stops and disables a monitor, manager or metadata server, and deletes its data."""

    async def disks(self) -> list[Disk]: ...

    async def disk(self, path: str) -> Disk:
        """`path` may be a link. Raises NotFound."""

    async def osds(self) -> list[LocalOsd]: ...

    async def check_osd(self, spec: OsdSpec) -> None:
        """Raises Conflict unless the disks are still the same and can be used, and this host supports the options."""

    async def create_osd(self, spec: OsdSpec, log: Log) -> int:
        """Checks the disks again, registers the OSD in Ceph, writes and starts it. Returns its ID.

        After a failure, call `remove_osd` and remove the UUID from Ceph before trying again."""

    async def remove_osd(self, uuid: str, log: Log, *, wipe: bool) -> None:
        """Removes whatever this host has of the OSD, also if it is half created or its disk is gone.

        First ends a `create_osd` that has outlived the daemon. Does not change Ceph's maps."""

    async def deactivate_osd(self, uuid: str) -> None:
        """Removes its service and its directory, and keeps the data on its disks."""

    async def wipe_osds(self, disk: Disk, log: Log) -> None:
        """Erases the OSDs' volumes on the disk's `ceph_devices`. Their volumes on other disks are kept."""

    async def purge(self, *, logs: bool, crashes: bool) -> None:
        """Deletes the configuration and the keys."""
