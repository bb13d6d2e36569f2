"""Replication of snapshots on real ZFS. The nodes run in this process, and their datasets are on one host."""

import itertools
import subprocess

import pytest

from cluster.guests.keys import Kind
from cluster.node.migration import tunnel
from tests.hosts import storages
from tests.node.replication import zfs_stories
from tests.node.replication.zfs_guest import ZfsGuest

_ROOTS = itertools.count()


class HostZfs:
    """As `ZfsModel`."""

    is_slow = True

    def __init__(self, host, *settings):
        self._host, self.root = host, f"tank/nodes{next(_ROOTS)}"
        host.run("zfs", "create", *(word for each in settings for word in ("-o", each)), self.root)

    def execute(self, command, stream=b""):
        ran = subprocess.run(self._host.command(*command), input=stream, capture_output=True, timeout=600)
        return ran.returncode, ran.stdout, ran.stderr.decode()

    def write(self, dataset, text):
        self._on_file(dataset, f"printf %-16s {text} | dd of=$file conv=fsync,notrunc")

    def read(self, dataset):
        return self._on_file(dataset, "head -c 16 $file").strip()

    def _on_file(self, dataset, command):
        if "/vm-" in dataset:
            return self._host.shell(f"udevadm settle; file=/dev/zvol/{dataset}; test -b $file; {command}")
        return self._host.shell(f"mountpoint -q /{dataset} || zfs mount {dataset}; file=/{dataset}/data; {command}")


@pytest.fixture(scope="module")
def host(shared_lab):
    host = shared_lab.plain("alpha")
    storages.install_zfs(host)
    host.shell("truncate -s 1G /var/tmp/tank; zpool create tank /var/tmp/tank; echo 12345678 >/run/key")
    return host


@pytest.fixture
async def guest(host, tmp_path, monkeypatch, request):
    monkeypatch.setattr(tunnel, "STALLED_S", 600)
    made = ZfsGuest(HostZfs(host, *getattr(request, "param", ())), tmp_path, monkeypatch)
    yield made
    await made.hall.rest()


async def test_the_snapshots_of_a_vm_follow_it(guest):
    await zfs_stories.snapshots_follow_the_guest(guest, Kind.MACHINE)


@pytest.mark.parametrize(
    "guest", [("encryption=on", "keyformat=passphrase", "keylocation=file:///run/key")], indirect=True
)
async def test_the_snapshots_of_an_encrypted_container_follow_it(guest):
    await zfs_stories.snapshots_follow_the_guest(guest, Kind.CONTAINER)
    assert guest.run("get", "-Hpo", "value", "pve-storage:refquota", f"{guest.dataset(guest.disk)}@after") == [
        "1048576"
    ]


async def test_foreign_snapshots_are_kept_or_reported(guest):
    await zfs_stories.foreign_snapshots_are_kept_or_reported(guest)


async def test_an_interrupted_rebuild_leaves_the_replica_intact(guest):
    assert await zfs_stories.an_interrupted_rebuild_leaves_the_replica_intact(guest, 80)
