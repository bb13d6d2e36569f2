"""ZFS replicas, with simulated output of the tools. Real ZFS is in `tests/hosts/test_replica_migration.py`."""

import pytest

from cluster.storage.pools import zfs
from cluster.storage.pools.zfs_volumes import ZfsVolumes
from tests.storage.examples import STORAGE

NAME = "subvol-100-disk-1"
REPLICA = f"tank/data/replica_{NAME}"
STATUS = "  pool: tank\n state: ONLINE\n\nerrors: Permanent errors have been detected in the following files:\n\n"


@pytest.mark.parametrize(
    ("error", "is_damaged"),
    [
        (f"{REPLICA}:<0x1>", True),
        (f"{REPLICA}@__replica_a__:/etc/passwd", True),
        ("/mnt/replica/etc/passwd", True),
        (f"{REPLICA}0:<0x1>", False),
        ("/mnt/replica0/etc/passwd", False),
        ("<0x85>:<0x1>", False),
    ],
)
def test_a_replica_with_permanent_errors_is_not_a_base(monkeypatch, error, is_damaged):
    def run(*command):
        if command == ("zpool", "status", "-v", "tank"):
            return f"{STATUS}        {error}\n"
        return {"guid": "7\n", "type,mountpoint": "filesystem\n/mnt/replica\n"}[command[-2]]

    monkeypatch.setattr(zfs, "run", run)
    assert ZfsVolumes(STORAGE).matching_replicas({NAME: "7"}, "a") == ([] if is_damaged else [NAME])
