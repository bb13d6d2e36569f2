"""Loads the VNets' nftables table, and enables the forwarding that their gateways need."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import TaskFailed
from cluster.network.sdn.model import Vnet
from cluster.network.vnets import forwarding
from cluster.network.vnets.forwarding import Enabled
from cluster.network.vnets.ruleset import NOTHING, TABLE, Peers, gateways_of, ruleset
from cluster.node.firewall.kernel import nft
from cluster.node.guest_networks import sysctl
from cluster.node.guest_networks.vlan_plan import Links, kind_of
from cluster.node.guest_networks.vnet_plan import addresses_of, host_interfaces


class Routing:
    """`record` holds what Quire has enabled. It exists as long as the table does, and ends with a reboot."""

    def __init__(self, record: Path) -> None:
        self._record, self._enabled = record, Enabled()
        self._loaded = "" if record.exists() else NOTHING
        with contextlib.suppress(OSError, msgspec.DecodeError):
            self._enabled = msgspec.json.decode(record.read_bytes(), type=Enabled)

    async def protect(self, vnets: Sequence[Vnet], peers: Peers, links: Links) -> Enabled:
        """Call before the VNets' interfaces come up, and pass the result to `enable` afterwards.

        Raises QuireError, OSError."""
        uplinks = [name for name in host_interfaces(links) if name != "lo" and "master" not in links[name]]
        _guard_shared_addresses(vnets, uplinks, links)
        with_ipv4 = [name for name in uplinks if any("." in each for each in addresses_of(links[name]))]
        needed = forwarding.needed(
            sysctl.read, self._enabled, with_ipv4 if _routed(vnets, 4) else (), uplinks if _routed(vnets, 6) else ()
        )
        # Forwarding that is no longer needed ends before the rules that restrict it do.
        before = self._enabled
        ipv4 = tuple(each for each in before.ipv4 if each in needed.ipv4)
        kept = replace(before, ipv4=ipv4, ipv6=before.ipv6 and needed.ipv6)
        if kept != before:
            self.enable(vnets if kept.ipv6 else (), kept, links)
        text = ruleset(vnets, peers, needed, [name for name in uplinks if kind_of(links[name]) == "bridge"])
        if text != self._loaded or (text != NOTHING and not await _has_table()):
            self._save(self._enabled)
            await nft("--file", "-", given=text)
            self._loaded = text
            if text == NOTHING:
                self._record.unlink()
                self._enabled = needed
        return needed

    def enable(self, vnets: Sequence[Vnet], needed: Enabled, links: Links) -> None:
        """Raises OSError."""
        before = self._enabled
        changes = [
            *forwarding.ipv4_changes(sysctl.read, before, needed, _routed(vnets, 4)),
            *forwarding.ipv6_changes(sysctl.read, before, needed, _routed(vnets, 6), links),
        ]
        if needed != before:
            self._save(needed)
        sysctl.write(changes)

    def _save(self, enabled: Enabled) -> None:
        self._record.parent.mkdir(parents=True, exist_ok=True)
        self._record.write_bytes(codec.to_json(enabled))
        self._enabled = enabled


def _guard_shared_addresses(vnets: Sequence[Vnet], uplinks: Sequence[str], links: Links) -> None:
    """Keeps other NICs from answering ARP for a gateway, which the NIC with that address would take for a conflict."""
    held = {name: [each for each in links[name].get("addr_info", ()) if each["family"] == "inet"] for name in uplinks}
    gateways = {each.gateway for vnet in vnets for each in gateways_of(vnet) if each.is_point_to_point}
    shared = gateways & {each["local"] for found in held.values() for each in found}
    for name, found in held.items():
        has_peer = any("address" in each for each in found)  # the kernel would no longer answer for such an address
        if shared - {each["local"] for each in found} and not has_peer and sysctl.read((4, name, "arp_ignore")) == "0":
            sysctl.write([((4, name, "arp_ignore"), "1")])


def _routed(vnets: Sequence[Vnet], version: int) -> list[str]:
    return [each.name for each in vnets if any((":" in one.cidr) == (version == 6) for one in gateways_of(each))]


async def _has_table() -> bool:
    """Reloading nftables.service flushes all tables."""
    try:
        return bool(await nft("list", "chain", "inet", TABLE, "forward"))
    except TaskFailed:
        return False
