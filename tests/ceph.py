"""A real Ceph cluster for a test module, and the settings of storages on it."""

import contextlib
import shutil
import tempfile
from pathlib import Path

import pytest

from lab.ceph import POOL, USER, Ceph


@contextlib.contextmanager
def running_ceph(address="127.0.77.1"):
    if missing := [name for name in ("ceph-mon", "ceph-osd", "ceph-mgr", "ceph-mds") if not shutil.which(name)]:
        pytest.skip(f"needs {', '.join(missing)}")
    with tempfile.TemporaryDirectory(prefix="quire-ceph-") as folder, Ceph(Path(folder), address) as ceph:
        yield ceph


def rbd_settings(ceph, **more):
    """The parameters of `POST /storage`."""
    access = {"monhost": ceph.monitor, "username": USER, "keyring": ceph.keyring()}
    return {"type": "rbd", "pool": POOL, "content": "images,rootdir", **access, **more}


def cephfs_settings(ceph, **more):
    access = {"monhost": ceph.monitor, "username": "files", "keyring": ceph.keyring("files")}
    return {"type": "cephfs", "content": "backup,iso,snippets", **access, **more}
