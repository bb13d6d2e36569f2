"""Copies of the cluster's store among the backups."""

import os
from pathlib import Path

import pytest

from cluster.backup.config_backups import put

NOW_S, DAY_S = 1_800_000_000, 86_400


def test_a_copy_is_for_root_alone_and_retention_removes_only_this_nodes_unprotected_ones(tmp_path: Path) -> None:
    others = put(tmp_path, "alpha-2", NOW_S - 9 * DAY_S, b"", {})["file"]
    protected, old, *kept = (put(tmp_path, "alpha", NOW_S + day * DAY_S, b"", {})["file"] for day in range(3))
    Path(f"{protected}.protected").touch()
    told = put(tmp_path, "alpha", NOW_S + 3 * DAY_S, b"store", {"keep-last": 2})
    assert told["removed"] == [Path(old).name]
    assert {str(each) for each in tmp_path.glob("*.gz")} == {others, protected, *kept, told["file"]}
    assert (Path(told["file"]).read_bytes(), os.stat(told["file"]).st_mode & 0o777) == (b"store", 0o600)


def test_a_copy_that_cannot_be_finished_leaves_nothing_and_removes_nothing(tmp_path: Path) -> None:
    old, new = (Path(put(tmp_path, "alpha", NOW_S + day * DAY_S, b"", {})["file"]) for day in range(2))
    new.unlink()
    new.mkdir()  # in the way of the next one
    with pytest.raises(IsADirectoryError):
        put(tmp_path, "alpha", NOW_S + DAY_S, b"store", {"keep-last": 1})
    assert set(tmp_path.iterdir()) == {old, new}


def test_retention_counts_encrypted_backups_and_spares_those_of_a_corrected_clock(tmp_path):
    old, shifted, _ = (Path(put(tmp_path, "alpha", NOW_S + at, b"", {}, ".age")["file"]).name for at in (0, 1, 2))
    found = put(tmp_path, "alpha", NOW_S + 100, b"", {"keep-last": 2}, shifts_s={shifted: 50})
    assert found["removed"] == [old] and old.endswith(".db.gz.age")
    assert [time_s - NOW_S for _, time_s in found["kept"]] == [1, 2, 100]
