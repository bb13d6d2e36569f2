"""The ACL path of each SDN object, and the permission checks on it."""

from __future__ import annotations

from cluster.network.sdn.files import Config, Kind
from cluster.network.sdn.identifiers import acl_path
from cluster.node.access import require
from cluster.node.access.rights import Rights

ALLOCATE, AUDIT = "SDN.Allocate", "SDN.Audit"
ZONES = "/sdn/zones"

administer = require.privilege(ALLOCATE, "/sdn")


def vnet_path(vnet: str, *configs: Config) -> str:
    """By the first config that has the VNet. For an unknown one, the path of all zones."""
    zone = next(filter(None, (each.zone_of(vnet) for each in configs)), "")
    return acl_path(zone, vnet) if zone else ZONES


def path_of(kind: Kind, name: str, *configs: Config) -> str:
    """Subnets and port forwards have the permissions of their VNet."""
    if kind in ("zones", "vnets"):
        return acl_path(name) if kind == "zones" else vnet_path(name, *configs)
    settings = next((each.of(kind)[name] for each in configs if name in each.of(kind)), {})
    return vnet_path(settings.get("vnet", ""), *configs)


def may_read(rights: Rights, user: str, path: str) -> bool:
    return bool(rights.held(user, path).keys() & {AUDIT, ALLOCATE})


def demand_read(rights: Rights, user: str, path: str) -> None:
    """Raises Forbidden."""
    rights.demand(user, path, AUDIT, ALLOCATE, one_is_enough=True)
