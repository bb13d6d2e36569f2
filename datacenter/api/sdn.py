"""/cluster/sdn: zones, VNets, subnets and IPAM."""

from __future__ import annotations

from datacenter.api.endpoint import Endpoint

ENDPOINTS: tuple[Endpoint, ...] = ()
