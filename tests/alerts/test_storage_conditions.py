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
