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
