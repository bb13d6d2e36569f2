"""/access/bridges: whether the hosts' bridges need SDN.Use. Specific to Quire."""

from __future__ import annotations

from cluster.control.sdn_requests import BridgeAccessRead, BridgeAccessRow, BridgeAccessSet
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import perm

PATH = "/access/bridges"


class BridgeRestriction(Parameters, kw_only=True, rename="kebab"):
    """With `keep-access`, restricting grants PVESDNUser on /sdn/zones/localnetwork to everyone who can set a NIC."""

    restrict: bool
    keep_access: bool = True


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "Get whether host bridges need SDN.Use, and who would need a new permission for that.",
        asks(BridgeAccessRead),
        perm("/access", "Sys.Audit"),
        returns=BridgeAccessRow,
    ),
    Endpoint(
        "PUT",
        PATH,
        "Require SDN.Use for host bridges, or open them to everyone who may configure a NIC.",
        asks(BridgeAccessSet),
        perm("/sdn/zones/localnetwork", "Permissions.Modify"),
        BridgeRestriction,
    ),
)
