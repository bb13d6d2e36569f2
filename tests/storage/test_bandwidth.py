"""Which bandwidth limit applies, and that local copies keep to it."""

import os
import subprocess
import time

import pytest

from cluster.storage.bandwidth import BandwidthLimits
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.pacing import paced

FILES = {
    "datacenter.cfg": b"BWLimit: default=500, Migration = 300 # KiB/s\r\n",
    "storage.cfg": b"""
dir: slow\n\tpath /slow\n\tbwlimit migration=100,move=0.5
dir: fast\n\tpath /fast\n\tbwlimit 9000
dir: free\n\tpath /free\n\tbwlimit default=0
""",
}
GRANTS = {("slow admin", "/storage/slow", "Datastore.Allocate"), ("system admin", "/", "Sys.Modify")}
LIMITS = BandwidthLimits(FILES.get, lambda *asked: asked[0] == "root" or asked in GRANTS)


@pytest.mark.parametrize(
    ("operation", "names", "requested", "user", "expected"),
    [
        ("migration", "", None, "root", 300),
        ("clone", "local", None, "root", 500),
        ("migration", "slow fast", None, "root", 100),
        ("clone", "slow fast", None, "root", 500),
        ("move", "slow", None, "root", 1),
        ("migration", "fast", None, "root", 9000),
        ("migration", "fast local", None, "root", 300),
        ("restore", "free", None, "user", 0),
        ("migration", "slow", 50, "user", 50),
        ("migration", "slow", 800, "user", 100),
        ("migration", "slow free", 0, "user", 100),
        ("migration", "", 0, "user", 300),
        ("migration", "slow", 800, "slow admin", 800),
        ("migration", "slow local", 800, "slow admin", 300),
        ("migration", "slow", 800, "system admin", 100),
        ("migration", "local", 800, "system admin", 800),
        ("migration", "slow local", 0, "root", 0),
    ],
)
def test_the_lowest_limit_that_the_user_cannot_edit_applies(operation, names, requested, user, expected):
    assert LIMITS.kib_s(operation, names.split(), requested, user) == expected


@pytest.mark.slow
@pytest.mark.parametrize("way", ["own disk", "import", "container volume"])
def test_a_limited_copy_takes_its_time_and_stays_sparse(tmp_path, way):
    volumes = DirectoryVolumes(storages(b"", str(tmp_path))[0])
    (source := tmp_path / "disk.raw").write_bytes(data := os.urandom(12 << 20))
    os.truncate(source, 1 << 30)
    began_s, limit = time.monotonic(), 16 << 10
    if way == "container volume":
        name = volumes.duplicate(100, str(source), "", limit)
    else:
        name = volumes.copy(100, str(source), "raw" if way == "own disk" else "", "raw", limit_kib_s=limit)
    is_reflinked = way == "container volume" and volumes.shares_blocks(str(source))
    assert time.monotonic() - began_s > 0.4 or is_reflinked  # the first blocks pass at once
    with (tmp_path / "images" / name).open("rb") as copy:
        assert copy.read(len(data)) == data
        assert os.fstat(copy.fileno()).st_size == 1 << 30 and os.fstat(copy.fileno()).st_blocks << 9 < 16 << 20


def test_a_paced_input_arrives_whole_and_its_reader_may_stop_early(tmp_path):
    (source := tmp_path / "archive").write_bytes(data := os.urandom(1 << 20))
    began_s = time.monotonic()
    with source.open("rb") as file, paced(file, 4096) as limited:
        assert subprocess.run(["cat"], stdin=limited, capture_output=True, check=True).stdout == data
    assert time.monotonic() - began_s > 0.15
    with source.open("rb") as file, paced(file, 4096) as limited:
        assert limited.read(5) == data[:5]
