"""jobs.cfg: what is read, what a change leaves as it was, and which guests a job means."""

import pytest

from cluster.backup import coverage, job_file
from cluster.backup.coverage import DAY_S, Guest
from cluster.backup.job_file import JOB, Job, JobFile
from cluster.backup.record import Drill, Failure, Good, Record
from cluster.errors import InvalidInput

FILE = b"""# by hand
realm-sync: directory
\tschedule daily
\trealm ldap

vzdump: nightly
\tcomment B%C3%BCro%3A 100%25
\tschedule 21:00
\tall 1
\texclude-path /var/cache/?*
\texclude-path /srv/my films
\tsomething-new 7

vzdump: broken
\tschedule whenever
\tvmid 100
"""


def job(**values: str) -> Job:
    return Job(JOB, "one", {"schedule": "daily", **values})


def guest(guest_id: int, node: str = "alpha", pool: str = "", record: Record | None = None, **values: str) -> Guest:
    return Guest(guest_id, "qemu", node, pool, values, record or Record())


@pytest.mark.parametrize("data", [FILE, FILE.replace(b"\n", b"\r\n"), FILE.decode().encode("utf-16")])
def test_a_job_is_read_whole_however_the_file_was_saved(data: bytes) -> None:
    file = job_file.read(data)
    assert file.jobs["nightly"].values["comment"] == "Büro: 100%"
    assert file.jobs["nightly"].parameters["exclude-path"] == "/var/cache/?*\n/srv/my films"
    assert file.notes == ("broken never runs because its schedule is invalid.",)


def test_a_change_touches_nothing_else_in_the_file() -> None:
    values = job_file.changed(job_file.read(FILE).jobs["nightly"].values, {"schedule": "22:00"})
    assert job_file.written(FILE, JOB, "nightly", values) == FILE.replace(b"21:00", b"22:00")


@pytest.mark.parametrize(
    ("before", "given", "after"),
    [
        ({"all": "1", "exclude": "100"}, {"vmid": "101"}, {"vmid": "101"}),
        ({"vmid": "101"}, {"exclude": "100"}, {"all": "1", "exclude": "100"}),
        ({"all": "1"}, {"tag": "gold", "all": "0"}, {"tag": "gold", "all": "0"}),
        ({"pool": "lab", "node": "beta"}, {"exclude": "100", "node": ""}, {"pool": "lab", "exclude": "100"}),
        ({"tag": "gold"}, {"exclude": "100"}, {"tag": "gold", "exclude": "100"}),
    ],
)
def test_a_new_way_to_select_guests_replaces_the_former(before: dict, given: dict, after: dict) -> None:
    assert job_file.changed(job(**before).values, given) == job(**after).values


@pytest.mark.parametrize(
    "given",
    [{"all": "1", "vmid": "100"}, {"vmid": "100", "exclude": "101"}, {"vmid": "web"}, {"schedule": "25:00"},
     {"schedule": ""}, {"pool": "a\n\tscript /bin/sh"}, {"comment": "x" * 513}],
)  # fmt: skip
def test_what_makes_no_job_is_refused_for_its_field(given: dict) -> None:
    with pytest.raises(InvalidInput) as refused:
        job_file.changed(job().values, given)
    assert refused.value.fields.keys() <= given.keys()


def test_a_reason_stays_text_and_an_excuse_needs_one() -> None:
    reason = "scratch\n\nvzdump: evil\n\tall 1"
    data = job_file.with_excuse(FILE, 100, reason)
    assert (job_file.read(data).excuses, list(job_file.read(data).jobs)) == ({100: reason}, ["nightly", "broken"])
    assert job_file.with_excuse(data, 100, None) == FILE
    with pytest.raises(InvalidInput):
        job_file.with_excuse(FILE, 100, " ")


def test_a_purged_guest_leaves_every_job_and_takes_its_own_along() -> None:
    data = b"vzdump: own\n\tvmid 100\n\nvzdump: two\n\tvmid 100,101\n\nvzdump: others\n\texclude 100\n"
    jobs = job_file.read(job_file.without_guest(data, 100)).jobs
    assert {name: each.values for name, each in jobs.items()} == {"two": {"vmid": "101"}, "others": {"all": "1"}}


@pytest.mark.parametrize(
    ("values", "meant"),
    [
        ({"all": "1"}, [100, 101, 102]),
        ({"exclude": "101"}, [100, 102]),
        ({"all": "1", "node": "beta"}, [102]),
        ({"pool": "lab"}, [101]),
        ({"tag": "silver,Gold"}, [100]),
        ({"vmid": "103,999"}, [103]),
        ({"cluster-store": "1"}, []),
    ],
)
def test_a_job_means_its_guests_and_an_excused_one_only_by_name(values: dict, meant: list[int]) -> None:
    guests = [guest(100, tags="db;gold"), guest(101, pool="lab"), guest(102, "beta"), guest(103, "alpha", "lab")]
    assert [each.guest_id for each in coverage.selected(job(**values), guests, {103: "scratch"})] == meant


GOOD = Good(0, "local:backup/new", "alpha", 60, 1, 1, "")


def drill(time_s: int, outcome: str = "still", volid: str = GOOD.volid) -> Drill:
    return Drill(time_s, volid, "alpha", outcome, 420, "", "")


@pytest.mark.parametrize(
    ("record", "jobs", "standing"),
    [
        (Record(), [], "no-job"),
        (Record(GOOD, proof=drill(19 * DAY_S)), [job(enabled="0")], "no-job"),
        (Record(), [job()], "no-backup"),
        (Record(GOOD), [job()], "unproven"),
        (Record(GOOD, proof=drill(19 * DAY_S)), [job()], "proven"),
        (Record(GOOD, proof=drill(0)), [job()], "unproven"),
        (Record(GOOD, drill=drill(0, "failed"), proof=drill(19 * DAY_S)), [job()], "drill-failed"),
        (Record(GOOD, Failure(0, "alpha", "full", ""), proof=drill(19 * DAY_S)), [job()], "failed"),
    ],
)
def test_a_guest_is_proven_only_by_a_recent_drill_and_while_a_job_goes_on(record, jobs, standing: str) -> None:
    assert coverage.standing(guest(100, record=record), jobs, JobFile(), 20 * DAY_S) == standing


def test_the_drill_begins_with_who_has_waited_longest_and_skips_what_is_proven() -> None:
    now_s = 20 * DAY_S
    guests = [
        guest(100, record=Record(GOOD, drill=drill(now_s - DAY_S, volid="local:backup/old"))),
        guest(101, record=Record(GOOD, drill=drill(now_s - DAY_S))),
        guest(102, record=Record(GOOD, drill=drill(now_s - 7 * DAY_S))),
        guest(103, record=Record(GOOD)), guest(104), guest(105, record=Record(GOOD), template="1"),
        guest(106, record=Record(GOOD)),
    ]  # fmt: skip
    assert [each.guest_id for each in coverage.to_drill(guests, {106: "scratch"}, now_s)] == [103, 102, 100]


def test_disks_are_saved_unless_they_say_no_and_mount_points_only_if_they_say_yes() -> None:
    both = guest(
        100, scsi0="a:0,size=1G", scsi1="a:1,backup=0", ide2="none,media=cdrom", rootfs="a:2", mp0="a:3,mp=/a",
        mp1="a:4,mp=/b,backup=1", mp2="/srv,mp=/c,backup=1",
    )  # fmt: skip
    assert [row["name"] for row in coverage.volumes(both) if row["included"]] == ["a:4", "a:2", "a:0"]


def test_each_status_and_restore_test_has_its_documented_limit():
    proven, off = guest(100, record=Record(GOOD, drill=drill(0), proof=drill(0))), Job("drill", "", {"enabled": "0"})
    for one, jobs, file, now_s, expected in (
        (proven, [job()], JobFile(), 14 * DAY_S - 1, "proven"),
        (proven, [job()], JobFile(), 14 * DAY_S, "unproven"),
        (proven, [job()], JobFile(drill=off), 14 * DAY_S, "saved"),
        (proven, [job(schedule="never")], JobFile(), 0, "no-job"),
        (proven, [], JobFile(excuses={100: "scratch"}), 0, "excused"),
        (guest(100), [job()], JobFile(excuses={100: "scratch"}), 0, "no-backup"),
        (guest(100, record=Record(GOOD), template="1"), [job()], JobFile(), 0, "saved"),
    ):
        assert coverage.standing(one, jobs, file, now_s) == expected
    failed = guest(101, record=Record(GOOD, drill=drill(DAY_S, "failed")))
    assert [coverage.to_drill([failed, proven], {}, 6 * DAY_S + late) for late in (-1, 0)] == [
        [failed],
        [proven, failed],
    ]
    assert job_file.read(b"drill: nightly\n\tenabled 0\n").drill.values == {
        "schedule": "04:00",
        "window": "120",
        "enabled": "0",
    }


def test_volumes_have_the_reasons_of_the_api_and_the_first_backup_is_estimated_at_100_mib_s():
    vm = guest(100, scsi0="a:0,size=1000M", scsi1="a:1,backup=no,size=9G", virtio0="a:2,backup=1,size=500M")
    container = guest(101, rootfs="volume=a:3", mp0="a:4,backup=0", mp1="a:5,backup=1", mp2="/srv,backup=1")
    assert [tuple(row.values()) for each in (vm, container) for row in coverage.volumes(each)] == [
        ("100:scsi0", "a:0", 1, "backup=yes"), ("100:scsi1", "a:1", 0, "backup=no"),
        ("100:virtio0", "a:2", 1, "backup=yes"), ("101:mp0", "a:4", 0, "disabled"), ("101:mp1", "a:5", 1, "enabled"),
        ("101:mp2", "/srv", 0, "not a volume"), ("101:rootfs", "a:3", 1, "rootfs"),
    ]  # fmt: skip
    assert [coverage.backup_lasts_s(each) for each in (vm, guest(100, record=Record(GOOD)))] == [15, 60]


def test_an_exclusion_never_widens_a_job_by_pool_or_tag():
    guests = [guest(100, pool="lab", tags="Gold"), guest(101, pool="lab", tags="db gold"), guest(102)]
    for key, value in (("pool", "lab"), ("tag", "gold")):
        assert coverage.selected(job(**{key: value}, exclude="100"), guests, {}) == [guests[1]]
        data = job_file.without_guest(f"vzdump: one\n\t{key} {value}\n\texclude 100\n".encode(), 100)
        assert job_file.read(data).jobs["one"].values == {key: value}
        assert job_file.changed(job(all="1", exclude="100").values, {key: value}) == job(**{key: value}).values


def test_a_job_for_the_cluster_configuration_outlives_its_last_guest():
    data = job_file.without_guest(b"vzdump: one\n\tvmid 100\n\tcluster-store 1\n", 100)
    assert job_file.read(data).jobs["one"].values == {"cluster-store": "1"}


def test_an_encrypted_job_is_stored_so_that_an_older_release_writes_no_plain_backup():
    values = {"cluster-store": "1", "cluster-store-recipients": "age1"}
    data = job_file.written(b"", JOB, "one", values)
    assert data == b"vzdump: one\n\tcluster-store-recipients age1\n"
    assert job_file.read(data).jobs["one"].values == values
    job_file.check_job(job(**values))
    for wrong in ({"all": "0"}, {"all": "1", "cluster-store-recipients": "age1"}):
        with pytest.raises(InvalidInput):
            job_file.check_job(job(**wrong))
