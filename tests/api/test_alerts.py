"""Alerts over the API: every kind the daemon can find can be silenced and have its rule."""

from __future__ import annotations

from typing import get_args

from cluster.alerts.conditions import DURATIONS, KINDS, THRESHOLDS
from datacenter.alerts import tables
from datacenter.api.monitoring.alerts import Kind


def test_the_api_and_the_page_know_every_kind_of_alert() -> None:
    assert set(get_args(Kind)) == set(KINDS)
    assert (set(tables.THRESHOLDS), set(tables.SUSTAINED)) == (set(THRESHOLDS), set(DURATIONS))
