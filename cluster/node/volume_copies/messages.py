"""The call to the node that receives a copy."""

from __future__ import annotations

import msgspec

from cluster.node.migration.messages import Pickup


class ReceiveVolume(msgspec.Struct, frozen=True, tag="receive-volume"):
    """Returns when the volume is complete. `source` is the node that offers the stream."""

    volume: str
    size: int
    source: str
    ticket: str
    pickup: Pickup | None
