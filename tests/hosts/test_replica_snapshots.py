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
        self._host, self.root, self._units = host, f"tank/nodes{next(_ROOTS)}", []
        host.run("zfs", "create", *(word for each in settings for word in ("-o", each)), self.root)

    def execute(self, command, stream=b""):
        ran = subprocess.run(self._host.command(*command), input=stream, capture_output=True, timeout=600)
        return ran.returncode, ran.stdout, ran.stderr.decode()

    def write(self, dataset, text):
        data = f"(printf %-16s {text}; head -c 256K /dev/urandom)"
        self._on_file(dataset, f"{data} | dd of=$file bs=64K conv=fsync,notrunc")

    def read(self, dataset):
        return self._on_file(dataset, "head -c 16 $file").strip(" \0")

    def open(self, name):
        self._units.append(unit := f"open-{next(_ROOTS)}")
        start = f"systemd-run --unit {unit} -p Type=notify -p NotifyAccess=all sh -c"
        ready = "systemd-notify --ready; sleep infinity"
        if "@" in name:  # the stream stalls, because it is larger than the pipe
            self._host.shell(f"{start} 'zfs send {name} | (head -c 1 >/dev/null; {ready})'")
        else:
            self._on_file(name, f'{start} "exec 3<$file; {ready}"')

    def close_all(self):
        while self._units:
            self._host.run("systemctl", "stop", self._units.pop())

    def _on_file(self, dataset, command):
        if "vm-" in dataset:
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
    made.zfs.close_all()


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


@pytest.mark.parametrize(("kind", "how"), [(Kind.MACHINE, "clone"), (Kind.CONTAINER, "open")])
async def test_an_outdated_replica_that_cannot_be_destroyed_is_set_aside(guest, kind, how):
    await zfs_stories.an_outdated_replica_that_cannot_be_destroyed_is_set_aside(guest, kind, how)


async def test_a_snapshot_with_an_unreplicated_disk_is_deleted_from_all_volumes(guest):
    await zfs_stories.a_snapshot_with_an_unreplicated_disk_is_deleted_from_all_volumes(guest)


@pytest.mark.parametrize(("kind", "how"), [(Kind.MACHINE, "clone"), (Kind.CONTAINER, "hold")])
async def test_a_failover_does_without_destroying_a_snapshot(guest, kind, how):
    await zfs_stories.a_failover_does_without_destroying_a_snapshot(guest, kind, how)


async def test_a_failover_does_without_promoting_a_clone(guest):
    await zfs_stories.a_failover_does_without_promoting_a_clone(guest)
