"""SDN.Use and SDN.Audit on bridges, VNets and VLANs.

A VNet always needs them. A host bridge needs them once an administrator has restricted the bridges; until then it is
open, as in release 0.2.0, to every user who has no NoAccess entry for it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from cluster.access.names import ROOT
from cluster.errors import Forbidden
from cluster.guests.keys import series_name
from cluster.guests.properties import parse_properties
from cluster.guests.vlans import Vlan, vlans_of
from cluster.message import Message
from cluster.network.sdn.access import bridges_are_restricted, paths_of, zones_of
from cluster.network.sdn.identifiers import HOST_ZONE, acl_path
from cluster.node.access.rights import Rights
from cluster.replica.tree import Tree

USE, AUDIT = "SDN.Use", "SDN.Audit"


class Store(Protocol):
    @property
    def tree(self) -> Tree: ...


class BridgeAccess:
    def __init__(self, rights: Rights, store: Store) -> None:
        self._rights, self._store = rights, store

    def may_see(self, user: str, bridge: str) -> bool:
        """Whether the user may audit or use the bridge or VNet, or one of its VLANs."""
        return self._has_any(user, bridge, USE) or self._has_any(user, bridge, AUDIT)

    def may_use(self, user: str, bridge: str) -> bool:
        """Whether the user may attach a NIC to the bridge or VNet, or to one of its VLANs."""
        return self._has_any(user, bridge, USE)

    def demand_nics(self, user: str, values: Mapping[str, str], had: Mapping[str, str] | None = None) -> None:
        """For the NICs among a guest's settings, except in the networks that it `had`. Raises Forbidden."""
        if user == ROOT:
            return
        known = set(_networks(had or {}))
        for network in _networks(values):
            if network not in known:
                self._demand(user, network.parent, network.tag, network.trunks)

    def _demand(self, user: str, bridge: str, tag: int, trunks: tuple[tuple[int, int], ...]) -> None:
        for zone in zones_of(self._store.tree.read, bridge):
            is_open, own = self._is_open(zone), acl_path(zone, bridge)
            for path in paths_of(own, tag, trunks, set(self._rights.paths_below(own))):
                if not self._holds(user, path, USE, is_open):
                    raise Forbidden(Message("Permission check failed ({path}, {names})", path=path, names=USE))

    def _has_any(self, user: str, bridge: str, privilege: str) -> bool:
        zone = zones_of(self._store.tree.read, bridge)[0]
        path, is_open = acl_path(zone, bridge), self._is_open(zone)
        return any(self._holds(user, each, privilege, is_open) for each in (path, *self._rights.paths_below(path)))

    def _is_open(self, zone: str) -> bool:
        return zone == HOST_ZONE and not bridges_are_restricted(self._store.tree.read)

    def _holds(self, user: str, path: str, privilege: str, is_open: bool) -> bool:
        if self._rights.may(user, path, privilege):
            return True
        return is_open and self._rights.is_active(user) and not self._rights.is_denied(user, path, acl_path(HOST_ZONE))


def _networks(values: Mapping[str, str]) -> list[Vlan]:
    """A stored NIC with an invalid tag counts as untagged. Its guest cannot start."""
    nics = {key: value for key, value in values.items() if series_name(key) == "net"}
    tagged, bridges = vlans_of(nics), {key: parse_properties(value).get("bridge") for key, value in nics.items()}
    return [tagged.get(key) or Vlan(bridge, 0) for key, bridge in bridges.items() if bridge]
