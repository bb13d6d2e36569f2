"""Parses the HA options in `datacenter.cfg`. An invalid value falls back to the default."""

from __future__ import annotations

import math

import msgspec

from cluster.formats.key_values import before_comment, read_key_values, read_property_string
from cluster.formats.sections import is_true

PATH = "datacenter.cfg"
POLICIES = ("conditional", "freeze", "failover", "migrate")
MAX_WORKERS = 4  # the default of `max_workers`, wherever that option applies
HOLD_STEP_S = 10.0  # the unit of `ha-auto-rebalance-hold-duration`


class Settings(msgspec.Struct, frozen=True, omit_defaults=True):
    shutdown_policy: str = "conditional"
    scheduler: str = "basic"
    rebalance_on_start: bool = False
    rebalance: bool = False
    threshold: float = 0.3  # a fraction, like `margin`
    margin: float = 0.1
    method: str = "bruteforce"
    hold_s: float = 3 * HOLD_STEP_S
    workers: int = MAX_WORKERS


def parse(data: bytes) -> Settings:
    values = {key: before_comment(text).lower() for key, text in read_key_values(data).values.items()}
    policy, crs = _properties(values.get("ha", "")).get("shutdown_policy"), _properties(values.get("crs", ""))

    def fraction(name: str, default: float) -> float:
        value = _number(crs.get(f"ha-auto-rebalance-{name}"), default)
        return value / 100 if value >= 1 else value  # accepts a percentage or a fraction

    return Settings(
        policy if policy in POLICIES else "conditional",
        crs["ha"] if crs.get("ha") in ("static", "dynamic") else "basic",
        is_true(crs.get("ha-rebalance-on-start", "0")), is_true(crs.get("ha-auto-rebalance", "0")),
        fraction("threshold", 0.3), fraction("margin", 0.1), crs.get("ha-auto-rebalance-method", "bruteforce"),
        _number(crs.get("ha-auto-rebalance-hold-duration"), 3) * HOLD_STEP_S,
        max(int(_number(values.get("max_workers"), MAX_WORKERS)), 1),
    )  # fmt: skip


def _properties(text: str) -> dict[str, str]:
    try:
        return read_property_string(text)
    except ValueError:
        return {}


def _number(text: str | None, default: float) -> float:
    try:
        number = float(text or "")
    except ValueError:
        return default
    return number if math.isfinite(number) and number >= 0 else default
