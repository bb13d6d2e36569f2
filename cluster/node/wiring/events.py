"""The handlers of one group of subjects."""

from __future__ import annotations

from cluster.node.parts import Parts


def handlers(node: Parts) -> list[object]:
    return []
