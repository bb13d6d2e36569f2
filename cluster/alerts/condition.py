"""An alert condition. `conditions.py` detects them."""

from __future__ import annotations

import msgspec


class Condition(msgspec.Struct, array_like=True, frozen=True):
    """`key` identifies the same problem on every node. `once`: no notification follows when it is resolved."""

    key: str
    kind: str
    node: str
    sentence: str
    once: bool = False
