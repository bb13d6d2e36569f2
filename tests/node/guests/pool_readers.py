"""How `volume_sequences.py` reads and writes a pool's volumes: with the pool's own tools, not through the drivers.

`files` define the storage `nas` in the store. `read` returns a volume's first bytes, or None if it does not exist.
"""

import os
import subprocess

from cluster.storage.ceph.connection import binding
from lab.ceph import POOL, USER

LENGTH = 1024


class RbdReader:
    def __init__(self, ceph):
        self.files = {
            "storage.cfg": f"rbd: nas\n\tpool {POOL}\n\tmonhost {ceph.address}\n\tusername {USER}\n",
            "priv/ceph/nas.keyring": ceph.keyring(),
        }
        self._pool, self._rbd = ceph.open_pool(), binding("rbd")

    def read(self, name, snapshot):
        try:
            with self._rbd.Image(self._pool, name, snapshot or None, read_only=True) as image:
                return image.read(0, LENGTH)
        except self._rbd.ImageNotFound:
            return None

    def write(self, name, data):
        with self._rbd.Image(self._pool, name) as image:
            image.write(data, 0)


class _Devices:
    def read(self, name, snapshot):
        if (path := self._device(name, snapshot)) is None:
            return None
        with open(path, "rb", buffering=0) as device:
            os.posix_fadvise(device.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return device.read(LENGTH)

    def write(self, name, data):
        with open(self._device(name, ""), "r+b", buffering=0) as device:
            device.write(data)
            os.fsync(device.fileno())


class ZfsReader(_Devices):
    """The dataset needs `snapdev=visible`."""

    def __init__(self, dataset):
        self._dataset = dataset
        self.files = {"storage.cfg": f"zfspool: nas\n\tpool {dataset}\n\tsparse 1\n\tnodes alpha\n"}

    def _device(self, name, snapshot):
        path = f"/dev/zvol/{self._dataset}/{name}" + f"@{snapshot}" * bool(snapshot)
        if not os.path.exists(path):
            subprocess.run(["zvol_wait"], check=True, capture_output=True)
            subprocess.run(["udevadm", "settle"], check=True)
        return path if os.path.exists(path) else None


class ThinReader(_Devices):
    def __init__(self, pool):
        self._group, thin_pool = pool.split("/")
        self.files = {"storage.cfg": f"lvmthin: nas\n\tvgname {self._group}\n\tthinpool {thin_pool}\n\tnodes alpha\n"}

    def write(self, name, data):
        """A template's new disk is a read-only base image before the checker has given it content."""
        if not name.startswith("base-"):
            super().write(name, data)
            return
        subprocess.run(["lvchange", "--permission", "rw", f"{self._group}/{name}"], check=True, capture_output=True)
        super().write(name, data)
        subprocess.run(["lvchange", "--permission", "r", f"{self._group}/{name}"], check=True, capture_output=True)

    def _device(self, name, snapshot):
        volume = f"{self._group}/snap_{name}_{snapshot}" if snapshot else f"{self._group}/{name}"
        if not os.path.exists(f"/dev/{volume}"):
            subprocess.run(["lvchange", "-ay", "-K", volume], check=False, capture_output=True)
        return f"/dev/{volume}" if os.path.exists(f"/dev/{volume}") else None
