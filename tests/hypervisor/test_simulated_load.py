"""The changing load and the addresses that simulated guests report."""

from __future__ import annotations

import pytest

from cluster.hypervisor.simulated_load import Workload

NOW_S, CORES, MEMORY = 1_790_000_000.0, 4, 8 << 30


@pytest.mark.parametrize("guest_id", [100, 105, 147])  # the lightest, a heavy and the heaviest load
def test_load_changes_and_stays_within_what_the_guest_has(guest_id):
    workload, times = Workload(guest_id, CORES, MEMORY), [NOW_S + 97 * step for step in range(1000)]
    shares = [workload.between(each, each + 2).cpu_s / 2 / CORES for each in times]
    assert 0 < 2 * min(shares) < max(shares) <= 1
    assert all(0 < workload.memory_used(each) <= MEMORY for each in times)
