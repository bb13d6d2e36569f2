"""Backups in a restic repository, with a simulated restic. The real one is in `tests/node/backup/test_restic.py`."""

import json

import pytest

from cluster.errors import Conflict, NotFound, Unavailable
from cluster.process.base import Result
from cluster.storage import restic, restic_records
from cluster.storage.drivers import volumes_of
from tests.storage.examples import file
from tests.storage.programs import defined
from tests.storage.programs import programs as programs

STEM = "vzdump-lxc-101-2026_01_31-23_59_59"
NAME = f"backup/{STEM}.tar"


@pytest.fixture
def storage(tmp_path, monkeypatch):
    monkeypatch.setattr(restic, "require_program", str)
    return defined("dir", f"path {tmp_path}|content backup|restic-repository /r|password p|username id|secret-key k")


def test_notes_and_protection_change_separately_and_a_protected_backup_stays(storage, programs):
    tags = {"1": restic.tags_of(f"{STEM}.tar", 9, "a,b\nc", False), "2": restic.tags_of("other.tar", 1, "", False)}
    programs.answers = {
        " snapshots ": lambda *_: json.dumps([{"id": key, "tags": each.split(",")} for key, each in tags.items()]),
        " --set ": lambda *words: tags.update({words[-1]: words[-2]}) or "",
        " forget .*--prune": lambda *words: tags.pop(words[-1]),
    }
    volumes, log = volumes_of(storage), file(storage, f"dump/{STEM}.log")
    volumes.describe(NAME, None, True)
    (found,) = volumes.list("backup", 101)
    assert (found.size, found.kind, found.notes, volumes.look(NAME)[0].notes) == (9, "lxc", "a,b", "a,b\nc")
    volumes.describe(NAME, "", None)
    with pytest.raises(Conflict, match="protected"):
        volumes.free(NAME)
    assert restic.Restic(storage).remove([NAME]) == [] and log.exists() and not volumes.look(NAME)[0].notes
    volumes.describe(NAME, None, False)
    volumes.free(NAME)
    assert list(tags) == ["2"] and not log.exists()


def test_a_repository_that_was_used_must_not_be_missing_or_replaced(storage, programs):
    records = restic_records.updated(restic_records.updated(None, "/r/", ["a", "b"]), "/other", ["c"])
    used = restic_records.with_ids(storage, records)
    assert [bool(restic.mismatch(used, each)) for each in ("a", "b", "c", "")] == [False, False, True, True]
    error = "Fatal: unable to open config file: stat /r/config: no such file or directory"
    programs.answers["snapshots"] = Result(1, b"", error)
    assert volumes_of(storage).list() == []
    with pytest.raises(Unavailable, match="missing"):
        volumes_of(used).list()
    assert isinstance(restic.failure(storage, json.dumps({"message": error})), NotFound)
    assert isinstance(restic.failure(storage, "Fatal: unable to open config file: permission denied"), Unavailable)
    names = ("RESTIC_REPOSITORY", "RESTIC_PASSWORD", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
    assert list(map(restic.environment(storage).get, names)) == ["/r", "p", "id", "k"]
