"""/cluster/config/expected: preview and temporarily lower the expected votes."""

from __future__ import annotations

import msgspec

from cluster.control.link_requests import ExpectedPlan, PlanExpected, SetExpected
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.permission import AUDIT, ROOT
from datacenter.api.types import Count

TIMEOUT_S = 20.0


class PlanParameters(Parameters, kw_only=True):
    expected: Count


class SetParameters(PlanParameters, kw_only=True):
    lasts_s: Count = msgspec.field(default=600, name="lasts-s")
    force: bool = False


async def plan(_call: Call, params: PlanParameters) -> ExpectedPlan:
    return await gateway.call(PlanExpected(expected=params.expected), timeout_s=TIMEOUT_S)


async def set_expected(call: Call, params: SetParameters) -> ExpectedPlan:
    request = SetExpected(expected=params.expected, lasts_s=params.lasts_s, force=params.force, user=call.user)
    return await gateway.call(request, timeout_s=TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "GET", "/cluster/config/expected", "Preview the effect of changing the expected votes.", plan, AUDIT,
        PlanParameters, ExpectedPlan,
    ),
    Endpoint(
        "PUT", "/cluster/config/expected", "Temporarily lower the expected votes.", set_expected, ROOT, SetParameters,
        ExpectedPlan,
    ),
)  # fmt: skip
