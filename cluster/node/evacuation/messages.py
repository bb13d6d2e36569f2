"""The calls to a node that is being evacuated."""

from __future__ import annotations

import msgspec


class DescribeEvacuation(msgspec.Struct, frozen=True, tag="evacuation-plan"):
    """Returns an `EvacuationPlan` without jobs."""

    evacuate: bool


class Evacuate(msgspec.Struct, frozen=True, tag="evacuate"):
    """Returns when all guests have migrated."""

    user: str


EvacuationCall = DescribeEvacuation | Evacuate
