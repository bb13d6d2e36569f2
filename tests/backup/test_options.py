"""vzdump's parameters, `vzdump.conf`, and a guest's record."""

from __future__ import annotations

import pytest

from cluster.backup import options, record
from cluster.errors import InvalidInput

CONF = "# ours\nstorage: nas\nbwlimit: 500 # at night\nexclude-path: /srv/a '/srv/b c'\nmode: fast\nmaxfiles: 2\n"


@pytest.mark.parametrize(
    ("given", "key"),
    [
        ({"vmid": "100", "all": "yes"}, "all"), ({"pool": "a", "exclude": "100"}, "pool"), ({"vmid": "7"}, "vmid"),
        ({"storage": "nas", "dumpdir": "/x"}, "dumpdir"), ({"notes-template": "{{host}}"}, "notes-template"),
        ({"prune-backups": "keep-all=1,keep-last=2"}, "prune-backups"), ({"colour": "red"}, "colour"),
    ],
)  # fmt: skip
def test_what_cannot_be_is_refused_by_its_key(given: dict[str, str], key: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        options.checked(given)
    assert [*refused.value.fields] == [key]


@pytest.mark.parametrize("data", [CONF.encode(), CONF.replace("\n", "\r\n").encode("utf-16"), CONF.encode("utf-8-sig")])
def test_the_file_is_read_as_people_save_it(data: bytes) -> None:
    values, notes = options.read_conf(data)
    assert values == {"storage": "nas", "bwlimit": "500", "exclude-path": "/srv/a\n/srv/b c", "maxfiles": "2"}
    assert notes == ["Line 5 of vzdump.conf is invalid and is ignored."]


def test_the_call_counts_before_the_storage_and_that_before_the_file() -> None:
    conf, storage = options.read_conf(CONF.encode())[0], {"prune-backups": "keep-daily=7"}
    assert options.in_force({}, conf, {})["prune-backups"] == "keep-last=2"
    assert options.in_force({}, conf, storage)["prune-backups"] == "keep-daily=7"
    wanted = options.options_of(options.in_force({"dumpdir": "/x", "prune-backups": "keep-last=1"}, conf, storage))
    assert (wanted.storage, wanted.dumpdir, wanted.keep, wanted.limit_kib_s) == ("", "/x", "keep-last=1", 500)


def test_a_name_in_the_notes_stays_as_it_is() -> None:
    assert options.notes_of(r"{{guestname}}\n\\n", guestname=r"{{vmid}}\n") == "{{vmid}}\\n\n\\n"


def test_a_record_is_read_as_written_and_one_that_is_damaged_says_nothing() -> None:
    known = record.Record(failure=record.Failure(1, "alpha", "It is full.", "UPID"))
    assert record.parse(record.render(known).replace(b'"time"', b'"later": 1, "time"')) == known
    assert {record.parse(each) for each in (None, b"[]", b"\xff", b'{"good": {"time": "now"}}')} == {record.Record()}


def test_a_run_has_the_documented_defaults_and_each_parameter_in_its_unit():
    assert options.options_of(options.in_force({}, {}, {})) == options.BackupOptions(
        storage="local",
        dumpdir="",
        mode="snapshot",
        compress="",
        threads=1,
        limit_kib_s=0,
        workers=0,
        ionice=7,
        lock_wait_s=3 * 3600,
        stop_wait_s=600,
        stall_s=300,
        keep="keep-all=1",
        remove=True,
        protected=False,
        notes_template="",
        buffer_storage="local",
        tmpdir="",
        left_out=("/tmp/?*", "/var/tmp/?*", "/var/run/?*.pid"),
        script="",
    )
    given = options.checked(
        {
            "storage": "nas",
            "mode": "stop",
            "compress": "1",
            "zstd": "4",
            "pigz": "6",
            "bwlimit": "900",
            "ionice": "8",
            "performance": "pbs-entries-max=9,max-workers=5",
            "lockwait": "2",
            "stopwait": "3",
            "stall-timeout": "45",
            "maxfiles": "7",
            "remove": "No",
            "protected": "on",
            "notes-template": "{{cluster}}/{{node}}",
            "tmpdir": "/t",
            "fleecing": "1,storage=fast",
            "stdexcludes": "false",
            "exclude-path": "/a\n*.log",
            "script": "/hook",
        }
    )
    conf = {"dumpdir": "/dump", "mode": "suspend", "bwlimit": "1"}
    assert options.options_of(options.in_force(given, conf, {})) == options.BackupOptions(
        storage="nas",
        dumpdir="",
        mode="stop",
        compress="lzo",
        threads=4,
        limit_kib_s=900,
        workers=5,
        ionice=8,
        lock_wait_s=120,
        stop_wait_s=180,
        stall_s=45,
        keep="keep-last=7",
        remove=False,
        protected=True,
        notes_template="{{cluster}}/{{node}}",
        buffer_storage="fast",
        tmpdir="/t",
        left_out=("/a", "*.log"),
        script="/hook",
    )
    assert options.target_of({}, conf) == {"dumpdir": "/dump"}


def test_values_just_outside_their_range_and_conflicting_selections_are_refused():
    for given in (
        {"ionice": "9"}, {"stall-timeout": "0"}, {"vmid": "99"}, {"script": "hook"}, {"compress": "xz"},
        {"bwlimit": "-1"}, {"exclude": "101", "vmid": "100"}, {"pool": "a", "vmid": "100"}, {"pool": "a", "all": "1"},
    ):  # fmt: skip
        with pytest.raises(InvalidInput) as refused:
            options.checked(given)
        assert list(refused.value.fields) == list(given)[:1]
    assert options.checked({"vmid": "1000; 101,101", "all": "off"}) == {"vmid": "101,1000", "all": "0"}
    assert options.checked({"prune-backups": "keep-all=1,keep-last=0"})


def test_the_file_selects_no_guests_and_keeps_a_hash_in_the_notes():
    data = b'all: 1\nvmid: 100\nnotes-template: a #1\nexclude-path: "/a b"\nexclude-path: /c\nremove: no\n'
    values, notes = options.read_conf(data)
    assert values == {"notes-template": "a #1", "exclude-path": "/a b\n/c", "remove": "0"} and len(notes) == 2


def test_a_job_ignores_no_invalid_value_that_decides_what_is_saved_or_pruned():
    invalid = dict.fromkeys(("bwlimit", "compress", "mode", "storage", "prune-backups", "maxfiles", "remove"), "?")
    assert options.ignored(invalid | {"ionice": "3"}) == ["bwlimit", "compress"]


def test_an_empty_retention_keeps_every_backup() -> None:
    given = options.checked({"prune-backups": ""})
    assert options.in_force(given, {}, {"prune-backups": "keep-last=1"})["prune-backups"] == "keep-all=1"
