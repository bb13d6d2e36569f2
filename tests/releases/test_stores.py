"""A store written by any release opens with all its content, and accepts writes."""

import pytest

from tests.releases.before import RELEASES, unpack
from tests.releases.sample_store import COMMITTED, ONLY_IN_LOG
from tests.store.scribe import Scribe


def files(scribe):
    tree = scribe.machine.tree
    return {tree.path_of(entry.inode): entry.data or b"" for entry in tree.walk() if not entry.is_dir}


@pytest.mark.parametrize("release", RELEASES)
def test_a_released_store_opens_whole_and_accepts_writes(release, tmp_path):
    unpack(f"{release}.store.txz", tmp_path)
    scribe = Scribe(tmp_path / "store.db", make=False)
    try:
        assert scribe.disk.verify() == ()
        assert files(scribe) == COMMITTED
        assert [change.user for change in scribe.changes("old")] == ["alice@pve"] * 2
        scribe.write("today", b"new")
        scribe = scribe.reopen()
        assert files(scribe) == COMMITTED | ONLY_IN_LOG | {"today": b"new"}
        assert scribe.disk.verify() == ()
    finally:
        scribe.disk.close()
