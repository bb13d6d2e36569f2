"""/quire/what-if: the failure simulator."""

from __future__ import annotations

from cluster.control.what_if_requests import Simulation, WhatIf
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.permission import AUDIT
from datacenter.api.types import Supposed


class WhatIfParameters(Parameters, kw_only=True):
    off: Supposed = ""
    split: Supposed = ""
    links: Supposed = ""
    witness: bool = True
    anew: bool = False


class SupposedSide(Row):
    """A partition: a group of nodes that could reach each other. `quorate` and `writable` are null if they cannot be
    predicted. `apart` lists the pairs of nodes in the partition that have no link. `store_votes` and `store_needed` are
    the votes available and required for writes, excluding the witness."""

    nodes: list[str]
    level: str
    votes: int
    expected_votes: int
    needed_votes: int
    witness: bool
    quorate: bool | None
    writable: bool | None
    store_votes: int
    store_needed: int
    spare_votes: int
    apart: list[list[str]]
    sentences: list[str]


class SupposedCluster(Row):
    level: str
    sentence: str
    step: str
    consequences: list[str]
    configured_votes: int
    off: list[str]
    has_witness: bool
    sides: list[SupposedSide]


async def what_if(_call: Call, params: WhatIfParameters) -> Simulation:
    return await gateway.call(WhatIf(params.off, params.split, params.links, params.witness, params.anew))


ENDPOINTS = (
    Endpoint(
        "GET", "/quire/what-if",
        "Simulate node failures, link failures or a network partition, and report which nodes would keep quorum.",
        what_if, AUDIT, WhatIfParameters, SupposedCluster,
    ),
)  # fmt: skip
