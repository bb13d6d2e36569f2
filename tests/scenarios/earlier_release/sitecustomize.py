"""For a daemon that stands for one of an earlier release: it takes any corosync.conf that is written at its doors.

Python runs this when it starts with this folder in PYTHONPATH.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.replica.tree import AnyOperation


async def admit(_check: ConfigurationCheck, operations: Sequence[AnyOperation]) -> list[AnyOperation]:
    return list(operations)


ConfigurationCheck.admit = admit  # type: ignore[method-assign]
