"""Sparkline data: the recent samples at first, then one point for each whole minute."""

from __future__ import annotations

from pathlib import Path

from cluster.model import Sample, Trends
from cluster.node.metrics.archive import Archive
from cluster.node.metrics.trends import AGAIN_S, TrendBoard

START = 1_790_000_040.0 // 60 * 60


class Clock:
    now_s = START

    def __call__(self) -> float:
        return self.now_s


def test_a_curve_begins_with_the_first_figures_and_goes_on_by_whole_minutes(tmp_path: Path) -> None:
    clock = Clock()
    archive = Archive(tmp_path, {1: "alpha"}.get, clock)
    board = TrendBoard(archive, clock)
    assert board.of("alpha") == Trends()

    def hear(cpu: float, seconds: float) -> tuple[int | None, ...]:
        archive.hear(1, Sample(clock.now_s, {"cpu": cpu, "memused": 1.0, "memtotal": 4.0}))
        clock.now_s += seconds
        return board.of("alpha").cpu

    assert hear(0.5, AGAIN_S) == (50,)
    assert hear(0.7, AGAIN_S) == (50, 70)
    assert board.of("alpha").memory == (25, 25)
    assert hear(0.6, 60.0) == (50, 70, 60)
    for _ in range(4):
        by_minutes = hear(0.1, 60.0)
    assert by_minutes == (*[None] * 54, 60, 10, 10, 10, 10)
    assert hear(0.9, 5.0) == by_minutes  # the current minute is left out
