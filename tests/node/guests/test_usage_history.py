"""What machines used is told over time, in the shares and rates that charts show, and goes with them."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.errors import NotFound
from cluster.model import MachineState
from cluster.node.guests.status.usage_history import UsageHistory
from tests.node.guests.office import Office

MIB = 1 << 20


class Clock:
    now_s = 1_800_000_000.0

    def __call__(self) -> float:
        return self.now_s


async def test_counters_become_rates_and_processor_time_a_share(office: Office, tmp_path: Path) -> None:
    clock = Clock()
    usage = UsageHistory(tmp_path / "usage", office.files, clock)
    for seconds in range(3):
        usage.hear([MachineState(100, "running", 0.0, 0.5, 256 * MIB, 300 * MIB, 1000 * seconds, 0, 0, 50 * seconds)])
        clock.now_s += 1
    row = usage.rows(100, "hour", maximum=False)[-1]
    assert row["cpu"] * row["maxcpu"] == 0.5 and row["mem"] == 256 * MIB and row["maxmem"] >= 256 * MIB
    assert (row["diskread"], row["diskwrite"], row["netout"]) == (1000, 0, 50)


async def test_figures_outlive_the_daemon_and_not_their_machine(office: Office, tmp_path: Path) -> None:
    clock = Clock()
    usage = UsageHistory(tmp_path / "usage", office.files, clock)
    usage.hear([MachineState(100, "running", 0.0, 1.0)])
    clock.now_s += 60
    usage.hear([MachineState(100, "running", 0.0, 1.0), MachineState(999, "running", 0.0, 1.0)])
    await usage.close()
    again = UsageHistory(tmp_path / "usage", office.files, clock)
    assert any("cpu" in row for row in again.rows(100, "hour", maximum=False))
    assert [path.name for path in (tmp_path / "usage").iterdir()] == ["100.rings"]
    with pytest.raises(NotFound):
        again.rows(999, "hour", maximum=False)
