"""Constructs the handlers of the streams that other nodes open."""

from __future__ import annotations

from cluster.node.peer_line_handlers import PeerLineHandlers
from cluster.node.volume_copies.target import CopyTarget
from cluster.node.wiring.handlers import evacuation
from cluster.node.wiring.on_demand.acceptance import acceptance_steps
from cluster.node.wiring.on_demand.guests import guest_steps
from cluster.node.wiring.on_demand.network import rollout_member
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    guests, migration, rights = node.guests, node.guests.migration, node.access.rights
    return [
        PeerLineHandlers(
            guests.consoles,
            migration,
            node.peer_images,
            node.jobs,
            node.replication,
            node.network_test.responder,
            node.keys,
            rights,
            rollout=rollout_member(node),
            shells=node.shells,
            ceph=node.ceph_loader,
            updates=node.updates.local,
            evacuation=evacuation(node).local,
            copies=CopyTarget(guests.disks, migration.transfers),
            guest_steps=guest_steps(node),
            acceptance=acceptance_steps(node),
        ),
    ]
