"""/quire/what-if: the failure simulator."""

from __future__ import annotations

from cluster.control.what_if_requests import Simulation, WhatIf
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.permission import AUDIT
from datacenter.api.types import Supposed


class WhatIfParameters(Parameters, kw_only=True):
    off: Supposed = ""
    split: Supposed = ""
    links: Supposed = ""
    witness: bool = True
    anew: bool = False


async def what_if(call: Call, params: WhatIfParameters) -> Simulation:
    return await gateway.call(WhatIf(params.off, params.split, params.links, params.witness, params.anew, call.user))


ENDPOINTS = (
    Endpoint(
        "GET", "/quire/what-if",
        "Simulate node failures, link failures or a network partition, and report which nodes would keep quorum.",
        what_if, AUDIT, WhatIfParameters, Simulation,
    ),
)  # fmt: skip
