"""Which guests a snapshot schedule selects, and how edits and deleted guests and owners change it."""

import pytest

from cluster.errors import InvalidInput
from cluster.formats.sections import Section, render
from cluster.snapshots import schedules

VALUES = {"schedule": "hourly", "owner": "root@pam", "uid": "a1", "since": "1", "keep-last": "2"}


def file_of(**by_name):
    return render(Section("schedule", name, VALUES | more) for name, more in by_name.items())


def test_a_schedule_selects_by_id_pool_or_tag_and_an_exclusion_wins():
    guests = [(100, "", "db;Prod"), (101, "lab", "production"), (102, "lab2", ""), (103, "lab", "prod")]
    for values, expected in (
        ({"all": "1"}, [100, 101, 102]), ({"all": "0"}, []), ({"vmid": "102,103"}, [102]), ({"pool": "lab"}, [101]),
        ({"tag": "web,PROD"}, [100]),
    ):  # fmt: skip
        schedule = schedules.read(file_of(one=values | {"exclude": "103"})).valid["one"]
        assert [guest[0] for guest in guests if schedule.matches(*guest)] == expected


def test_a_deleted_guest_leaves_selections_and_exclusions():
    before = file_of(
        a={"vmid": "100,1000"}, b={"all": "1", "exclude": "1100,0100,101"}, c={"vmid": "100", "exclude": "100"}
    )
    after = schedules.read(schedules.without_guest(before, 100)).valid
    assert {name: (each.selects_all, each.guest_ids, each.excluded) for name, each in after.items()} == {
        "a": (False, {1000}, set()), "b": (True, set(), {101, 1100}), "c": (False, set(), set()),
    }  # fmt: skip


def test_a_deleted_user_loses_all_schedules_and_a_deleted_token_passes_its_own_on_disabled():
    owners = {"a": "bob@pve", "b": "bob@pve!ci", "c": "eve@pve!ci", "d": "eve@pve!other", "e": "eve@pve"}
    before = file_of(**{name: {"owner": owner} for name, owner in owners.items()})
    after = schedules.read(schedules.without_owners(before, {"bob@pve", "eve@pve!ci"})).valid
    assert {name: (each.owner, each.enabled) for name, each in after.items()} == {
        "c": ("eve@pve", False), "d": ("eve@pve!other", True), "e": ("eve@pve", True),
    }  # fmt: skip


def test_an_edit_replaces_the_selection_and_keeps_the_rest():
    before = VALUES | {"all": "", "disable": "", "comment": "old", "keep-dayly": "7"}
    assert schedules.changed(before, {"tag": " db ", "comment": ""}) == VALUES | {"tag": "db", "disable": "1"}
    assert schedules.changed(before, {"disable": "", "comment": ""}) == VALUES | {"all": "1"}
    for stored, given in ((before, {"uid": "b2"}), (before, {"tag": "a", "pool": "b"}), ({}, {"vmid": ","})):
        with pytest.raises(InvalidInput):
            schedules.changed(stored, given)


def test_a_schedule_keeps_1_to_100_snapshots_and_has_a_name_of_at_most_23_characters():
    invalid = {
        "over": {"keep-daily": "99"},
        "a" * 24: {},
        "words": {"exclude": "web"},
        "twice": {"schedule": "*:*:0,30"},
    }
    file = schedules.read(file_of(least={"keep-last": "1"}, most={"keep-daily": "98"}, **invalid))
    assert (list(file.valid), list(file.problems)) == (["least", "most"], list(invalid))
