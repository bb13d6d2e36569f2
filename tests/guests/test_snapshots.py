"""A rollback leaves no volume without a reference."""

import pytest

from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.snapshots import finish_rollback

DISK = "local:100/vm-100-disk-1.raw"


@pytest.mark.parametrize(("kind", "key", "options"), [(Kind.MACHINE, "scsi0", ""), (Kind.CONTAINER, "mp0", ",mp=/srv")])
def test_a_rollback_keeps_a_pending_disk_as_unused(kind: Kind, key: str, options: str) -> None:
    config = parse(b"memory: 64\n[before]\nmemory: 32\n", kind)
    config.pending[key] = DISK + options
    finish_rollback(config, "before")
    assert (config.main.get("unused0"), config.pending) == (DISK, {})
