"""When a storage raises an alert, and when that clears."""

import pytest

from cluster.alerts.storage_conditions import storage_conditions
from cluster.model import StorageState


def raised(used=10, before=(), **more):
    state = StorageState("thin", True, 0, 100, used, 100 - used, **more)
    return [(each.key, each.sentence) for each in storage_conditions("alpha", [state], 90, before)]


@pytest.mark.parametrize(
    ("state", "key", "sentence"),
    [
        ({"used": 91}, "storage-full/alpha/thin", "Storage thin on alpha is 91 % full."),
        ({"metadata": 0.95}, "storage-full/alpha/thin", "The metadata of storage thin on alpha is 95 % full."),
        ({"full_in_days": 3, "shared": True}, "storage-full/thin", "Storage thin will be full in about 3 d."),
        ({"health": "DEGRADED"}, "storage-health/alpha/thin", "Storage thin on alpha reports: DEGRADED."),
    ],
)
def test_an_alert_names_the_storage_and_the_cause(state, key, sentence):
    assert raised(**state) == [(key, sentence)]


def test_an_alert_clears_only_well_below_its_threshold():
    before = ["storage-full/alpha/thin"]
    assert not raised(89) and raised(89, before) and not raised(87, before)


def test_each_cause_begins_at_its_limit():
    before = ["storage-full/alpha/thin"]
    assert raised(90) and raised(metadata=0.9) and raised(full_in_days=7) and raised(10, before, full_in_days=9)
    assert raised(metadata=0.89) == raised(full_in_days=8) == raised(10, before, full_in_days=10) == []
    assert raised(health="HEALTH_ERR") and not raised(health="HEALTH_WARN")


def test_reserved_blocks_are_not_free_and_an_inactive_storage_is_not_judged():
    states = [StorageState("ext4", True, 0, 100, 86, 9), StorageState("gone", False, 0, 100, 100, 0)]
    assert [each.key for each in storage_conditions("alpha", states, 90, ())] == ["storage-full/alpha/ext4"]
