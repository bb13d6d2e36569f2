"""A real Ceph cluster for a test module, and the settings of storages on it."""

import contextlib
import shutil
import tempfile
from pathlib import Path

import pytest

from lab.ceph import POOL, USER, Ceph
from tests.places import own_network


@contextlib.contextmanager
def running_ceph(address="", **options):
    if missing := [name for name in ("ceph-mon", "ceph-osd", "ceph-mgr", "ceph-mds") if not shutil.which(name)]:
        pytest.skip(f"needs {', '.join(missing)}")
    with (
        tempfile.TemporaryDirectory(prefix="quire-ceph-") as folder,
        Ceph(Path(folder), address or f"{own_network()}.1", **options) as ceph,
    ):
        yield ceph


def rbd_settings(ceph, **more):
    """The parameters of `POST /storage`."""
    access = {"monhost": ceph.address, "username": USER, "keyring": ceph.keyring()}
    return {"type": "rbd", "pool": POOL, "content": "images,rootdir", **access, **more}


def cephfs_settings(ceph, **more):
    access = {"monhost": ceph.address, "username": "files", "keyring": ceph.keyring("files")}
    return {"type": "cephfs", "content": "backup,iso,snippets", **access, **more}
