"""What the pages of backups make of what they are told, and of what is typed."""

from datetime import datetime

import pytest
from django.http import QueryDict

from cluster.errors import InvalidInput
from datacenter.backups import archives, jobs
from datacenter.backups.guests import proof_words
from datacenter.backups.previews import drawn
from datacenter.sheets import forms

TUESDAY_S = int(datetime(2026, 3, 3, 4).timestamp())
VOLUME = "nas:backup/vzdump-qemu-100-2026_03_03-01_00_00.disks"


@pytest.mark.parametrize(
    ("seconds", "days", "words"),
    [
        (400, 2, "Restore time: 7 minutes, tested on Tuesday."),
        (12, 0, "Restore time: 12 seconds, tested today."),
        (60, 7, "Restore time: 1 minute, tested on 2026-03-03."),
    ],
)
def test_a_proof_names_its_weekday_only_while_that_is_clear(seconds: int, days: int, words: str) -> None:
    assert proof_words(seconds, TUESDAY_S, TUESDAY_S + days * 86_400) == words


def test_three_months_are_drawn_and_what_is_kept_of_those_before_is_named() -> None:
    told = drawn({"day": f"2026-0{month}-01", "made": 2, "kept": month % 2, "by": ""} for month in range(1, 6))
    assert [each["first"].month for each in told["months"]] == [3, 4, 5]
    assert ([each["day"] for each in told["older"]], told["kept"], told["removed"]) == (["2026-01-01"], 3, 7)


def test_a_changed_job_loses_what_was_emptied_and_the_choices_that_are_hidden() -> None:
    typed = "id=nightly&schedule=21:00&which=tag&tag=gold&vmid=100&pool=lab&keep-daily=7&enabled=1"
    given = forms.read(jobs.JOBS.action("edit"), QueryDict(typed))
    assert {"all", "vmid", "pool", "node", "cluster-store"} <= set(given.pop("delete").split(","))
    assert given == {
        "id": "nightly",
        "schedule": "21:00",
        "tag": "gold",
        "enabled": "1",
        "prune-backups": "keep-daily=7",
    }


def test_a_job_for_chosen_guests_needs_one() -> None:
    with pytest.raises(InvalidInput) as refused:
        forms.read(jobs.JOBS.action("add"), QueryDict("schedule=21:00&which=vmid&cluster-store=1"))
    assert list(refused.value.fields) == ["vmid"]


@pytest.mark.parametrize(
    ("where", "more"), [("new", {"unique": "1"}), ("former", {"vmid": "100"}), ("over", {"vmid": "100", "force": "1"})]
)
def test_a_restore_overwrites_a_guest_only_when_that_is_chosen(where: str, more: dict) -> None:
    given = forms.read(archives.ACTIONS[0], QueryDict(f"node=alpha&volume={VOLUME}&where={where}"))
    assert given == {"node": "alpha", "archive": VOLUME, **more}
