"""Adding guests to a backup job never removes others from it."""

import pytest

from datacenter.backups.assign import accepts, selection_with


@pytest.mark.parametrize(
    ("job", "change"),
    [
        ({}, {"vmid": "101"}),
        ({"vmid": "102,100"}, {"vmid": "100,101,102"}),
        ({"all": 1, "exclude": "100,101"}, {"all": "1", "exclude": "100"}),
        ({"exclude": "101"}, {"all": "1", "delete": "exclude"}),
    ],
)
def test_the_selection_is_extended(job, change):
    assert selection_with(job, {101}) == change


@pytest.mark.parametrize("limit", [{"enabled": 0}, {"node": "beta"}, {"pool": "shop"}, {"tag": "web"}])
def test_a_job_that_would_skip_the_guest_is_refused(limit):
    job = {"enabled": 1, "next-run": 1}
    assert accepts(job, "alpha") and not accepts(job | limit, "alpha")
