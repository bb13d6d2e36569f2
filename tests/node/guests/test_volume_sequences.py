"""No sequence of disk operations loses or changes a volume that a guest, snapshot or trash entry still refers to."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest

from cluster.guests import ownership, unfinished
from cluster.guests.drives import owner_of
from tests.ceph import running_ceph
from tests.node.guests.pool_readers import RbdReader
from tests.node.guests.volume_sequences import WEIGHTS, DataLost, Sequence

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

SEEDS, STEPS = range(1, 6), 150


async def run_all(folder):
    succeeded = Counter()
    for seed in SEEDS:
        succeeded += await Sequence(folder / str(seed), seed).run(STEPS)
    return succeeded


async def test_referenced_volumes_survive_random_operations(tmp_path):
    succeeded = await run_all(tmp_path)
    assert succeeded.keys() >= WEIGHTS.keys(), "these seeds no longer exercise every operation"


@pytest.mark.exhaustive
async def test_referenced_volumes_survive_random_operations_on_rbd(tmp_path):
    with running_ceph() as ceph:
        succeeded = await Sequence(tmp_path, 1, RbdReader(ceph)).run(STEPS)
    assert succeeded.keys() >= {"snapshot", "rollback", "clone", "move", "migrate", "restore"}


def without_other_guests(volume, guest_id, users):
    """As in 0.2.0: a guest may delete any volume that its config names."""
    return volume, owner_of(volume), [each for each in users if each.guest_id == guest_id]


def without_snapshots(volume, guest_id, users):
    """As in 0.2.0: deleting an unused disk ignores the guest's snapshots."""
    return volume, guest_id, [each for each in users if not each.snapshot]


@pytest.mark.parametrize(
    ("defect", "loss"),
    [
        (without_other_guests, "snapshot=''.* has disappeared"),
        (without_snapshots, "snapshot='(one|two)'.* has disappeared"),
    ],
)
async def test_the_sequences_find_a_missing_ownership_check(tmp_path, monkeypatch, defect, loss):
    obstacle, images = ownership.obstacle, unfinished.images
    monkeypatch.setattr(unfinished, "images", lambda config: images(replace(config, snapshots={})))  # a second guard
    monkeypatch.setattr(ownership, "obstacle", lambda *given: obstacle(*defect(*given)))
    with pytest.raises(DataLost, match=loss):
        await run_all(tmp_path)
