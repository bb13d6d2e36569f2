"""RBD images as block devices of the kernel, which containers and storages with `krbd` need. Blocking.

Callers get a link that is named after the image. The kernel reuses the name of an unmapped device for another image.
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Conflict, Unavailable
from cluster.storage.ceph.credentials import Credentials
from cluster.storage.ceph.protocol import MS_MODE, needs_msgr2
from cluster.storage.definition import Storage
from cluster.storage.runtime import make_directory
from cluster.storage.tools import run

SYSFS = Path("/sys/bus/rbd/devices")
MAP_S = 20.0


def links_of(storage: Storage) -> Path:
    return Path(storage.runtime, f"{storage.name}.devices")


@dataclass(frozen=True, slots=True)
class Device:
    link: Path
    fsid: str
    pool: str
    namespace: str
    image: str

    def map(self, files: Credentials, *, for_vm: bool) -> str:
        """Each mapping is a client of its own, so that it can be blocklisted alone.

        Windows changes its buffers while they are read into, which breaks Ceph's checksums without `rxbounce`."""
        if not (device := self._mapped()):
            spec = "/".join(filter(None, (self.pool, self.namespace, self.image)))
            options = [
                "noshare",
                *(["rxbounce"] if for_vm else []),
                *([MS_MODE] if needs_msgr2(files.stated_monitors) else []),
            ]
            run("rbd", "--conf", files.conf, "--id", files.user, "map", "-o", ",".join(options), spec, timeout_s=MAP_S)
            if not (device := self._mapped()):
                raise Unavailable(f"The kernel did not map {spec}.")
        make_directory(self.link.parent)
        new = self.link.with_name(f".{os.getpid()}")
        new.unlink(missing_ok=True)
        new.symlink_to(device)
        new.replace(self.link)  # its time tells when the device was last requested
        return str(self.link)

    def unmap(self) -> None:
        """Does nothing while the device is open."""
        if device := self._mapped():
            try:
                run("rbd", "--conf", "/dev/null", "unmap", device, timeout_s=MAP_S)
            except Conflict:
                return
        self.link.unlink(missing_ok=True)

    def _mapped(self) -> str:
        wanted = {"cluster_fsid": self.fsid, "pool": self.pool, "pool_ns": self.namespace, "name": self.image}
        for each in SYSFS.glob("*"):
            with contextlib.suppress(FileNotFoundError):  # it has just been unmapped
                if all(
                    (each / key).read_text().strip() == value for key, value in (wanted | {"current_snap": "-"}).items()
                ):
                    return f"/dev/rbd{each.name}"
        return ""
