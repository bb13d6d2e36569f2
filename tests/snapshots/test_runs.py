"""When a schedule is due, and that its retention selects only its own snapshots."""

import random
from datetime import UTC

import pytest

from cluster.errors import InvalidInput
from cluster.formats.sections import Section, render
from cluster.guests import config as configs
from cluster.guests import snapshots
from cluster.snapshots import runs, schedules

HOUR = 3600
VALUES = {"schedule": "hourly", "owner": "root@pam", "uid": "a1", "since": "1", "keep-last": "2", "vmid": "100"}


def schedule(name="auto", **more):
    return schedules.checked(Section("schedule", name, VALUES | more))


def take(config, name, now_s, by=None):
    snapshots.prepare(config, name, now_s, "scheduled", schedule=by.identity if by else "")
    snapshots.commit(config, name)


@pytest.mark.parametrize("seed", range(20))
def test_in_a_random_history_exactly_the_schedules_own_surplus_expires(seed):
    dice, config, taken_by = random.Random(seed), configs.GuestConfig(), {}
    every = [schedule(), schedule(uid="b2"), schedule("auto-2")]  # one added again, and one copied with its uid
    for now_s in range(HOUR, 80 * HOUR, HOUR):
        by, other = dice.choice(every), dice.choice([*config.snapshots, ""])
        name, step = runs.name_at(by, now_s), dice.choice(["run", "run", "imitate", "replace", "copy", "rollback"])
        if step == "run":
            take(config, name, now_s, by)
            taken_by[name] = by
            expired = runs.expired(by, config, name, UTC, {})
            assert expired == [each for each in taken_by if taken_by[each] is by][:-2]
            for each in expired:
                snapshots.finish_deletion(config, each)
                del taken_by[each]
        elif step == "imitate" or not other:
            take(config, name, now_s)
        elif step == "rollback":
            snapshots.finish_rollback(config, other)
            assert snapshots.SCHEDULE not in config.main
        elif step == "replace":  # with the mark, as after a rollback with Quire 0.3.0
            config.snapshots[other]["snaptime"] = str(now_s)
            taken_by.pop(other, None)
        else:
            config.snapshots[name] = dict(config.snapshots[other])
        config = configs.parse(configs.render(config))


def test_nothing_expires_without_a_complete_new_snapshot_or_after_the_clock_was_set_back():
    config, auto = configs.GuestConfig(), schedule()
    for hour in (5, 6, 7, 1):
        take(config, f"at{hour}", hour * HOUR, auto)
    snapshots.prepare(config, "half", 8 * HOUR, schedule=auto.identity)
    assert [runs.expired(auto, config, each, UTC, {}) for each in ("half", "missing", "at1")] == [[], [], []]


def test_a_run_is_due_once_and_is_repeated_only_within_an_hour():
    daily, day = schedule(schedule="daily"), 24 * HOUR
    assert [runs.is_due(daily, [], day + late, UTC) for late in (-1, 0, HOUR - 1, HOUR)] == [False, True, True, False]
    assert not runs.is_due(daily, [day], day + 60, UTC)
    assert runs.is_due(daily, [9 * day], day, UTC)
    assert not runs.is_due(schedule(since=str(day + 1)), [], day + 60, UTC)


@pytest.mark.parametrize(
    "wrong",
    [
        {"keep-last": "0"},
        {"keep-daily": "99"},
        {"keep-dayly": "7"},
        {"uid": ""},
        {"vmid": "web"},
        {"schedule": "*:*:*"},
        {"disable": "maybe"},
    ],
)
def test_an_invalid_schedule_is_refused_and_does_not_run_from_an_edited_file(wrong):
    with pytest.raises(InvalidInput):
        schedule(**wrong)
    file = schedules.read(render([Section("schedule", "auto", VALUES | wrong)]))
    assert not file.valid and file.problems["auto"]


def test_the_longest_name_gives_a_valid_snapshot_name():
    assert configs.is_snapshot_name(runs.name_at(schedule("a" * 23), 0))


def test_a_name_ends_with_the_time_in_utc():
    assert runs.name_at(schedule(), 33 * 24 * HOUR + 15 * HOUR + 4 * 60 + 5) == "auto-19700203T150405Z"


def test_a_disabled_schedule_is_not_due_and_a_run_up_to_a_minute_ahead_counts():
    assert not runs.is_due(schedule(disable="1"), [], HOUR, UTC)
    assert [runs.is_due(schedule(), [HOUR + ahead], HOUR, UTC) for ahead in (60, 61)] == [False, True]


def test_a_schedule_is_satisfied_until_its_next_run_unless_expired_snapshots_remain():
    config, auto, until = configs.GuestConfig(), schedule(), []
    for hour in (1, 2, 3):
        until.append(runs.satisfied_until(auto, config, UTC, {}))
        take(config, f"at{hour}", hour * HOUR, auto)
    assert [*until, runs.satisfied_until(auto, config, UTC, {})] == [0, 2 * HOUR, 3 * HOUR, 0]
    assert runs.expired(auto, config, "at3", UTC, {"at1": HOUR + 60}) == []  # the clock was corrected
