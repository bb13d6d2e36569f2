"""/nodes/{node}/startall and stopall."""

from __future__ import annotations

from typing import Annotated

import msgspec
from msgspec import Meta

from cluster.control import guest_requests as requests
from cluster.errors import InvalidInput
from cluster.formats.bounds import is_whole
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import OfNode, begun
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import listed
from datacenter.api.permission import Within
from datacenter.api.types import Count, NameList, Upid

EACH = Within(
    "VM.PowerMgmt on each guest. Without `vms`, only guests on which the caller has this privilege are affected."
)
AtOnce = Annotated[int, Meta(ge=1, le=64, description="a number from 1 to 64")]


class StartAllParameters(OfNode, kw_only=True):
    """`max-workers` guests of the same startup order start at once; by default one."""

    vms: NameList | None = None
    force: bool = False
    max_workers: AtOnce | None = msgspec.field(default=None, name="max-workers")


class StopAllParameters(OfNode, kw_only=True):
    vms: NameList | None = None
    timeout: Count = 180
    force_stop: bool = msgspec.field(default=True, name="force-stop")
    max_workers: AtOnce | None = msgspec.field(default=None, name="max-workers")


async def start_all(call: Call, params: StartAllParameters) -> str:
    return await begun(
        requests.StartGuests(guest_ids(params.vms), params.force, user=call.user, workers=params.max_workers or 1)
    )


async def stop_all(call: Call, params: StopAllParameters) -> str:
    return await begun(
        requests.EndGuests(
            guest_ids(params.vms), params.timeout, params.force_stop, user=call.user, workers=params.max_workers or 1
        )
    )


def guest_ids(text: str | None) -> list[int]:
    """An empty result means all guests, which an empty variable in a script must not select."""
    names = listed(text or "")
    if text is not None and not names:
        raise InvalidInput(HEADLINE, fields={"vms": "is empty; omit it to select all guests"})
    if not all(is_whole(name) for name in names):
        raise InvalidInput(HEADLINE, fields={"vms": "must be ids of guests"})
    return [int(name) for name in names]


ENDPOINTS = (
    Endpoint(
        "POST", "/nodes/{node}/startall", "Start the guests on a node that are set to start at boot.", start_all, EACH,
        StartAllParameters, Upid, on_node=True,
    ),
    Endpoint(
        "POST", "/nodes/{node}/stopall", "Shut down the guests on a node.", stop_all, EACH, StopAllParameters, Upid,
        on_node=True,
    ),
)  # fmt: skip
