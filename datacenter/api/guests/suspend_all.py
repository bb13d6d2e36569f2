"""/nodes/{node}/suspendall."""

from __future__ import annotations

import msgspec

from cluster.control.hibernation_requests import HibernateGuests
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.node_guests import AtOnce, guest_ids
from datacenter.api.guests.vms import OfNode, begun
from datacenter.api.permission import Within
from datacenter.api.types import NameList, Upid

_EACH = Within(
    "VM.PowerMgmt and VM.Config.Disk on each VM, and Datastore.AllocateSpace on the storage for its RAM. Without"
    " `vms`, only VMs on which the caller has VM.PowerMgmt are affected."
)


class SuspendAllParameters(OfNode, kw_only=True):
    vms: NameList | None = None
    max_workers: AtOnce | None = msgspec.field(default=None, name="max-workers")


async def suspend_all(call: Call, params: SuspendAllParameters) -> str:
    return await begun(HibernateGuests(guest_ids(params.vms), params.max_workers, call.user))


ENDPOINTS = (
    Endpoint(
        "POST",
        "/nodes/{node}/suspendall",
        "Hibernate the running VMs on a node.",
        suspend_all,
        _EACH,
        SuspendAllParameters,
        Upid,
        on_node=True,
    ),
)
