"""Decides whether a read-only half of the votes may drop the vote of a node that corosync.conf no longer lists. Pure.

Such a node does not return. Its vote still counts if the other nodes were absent when its removal was committed.

The best log of any half has every committed entry. So two halves that both decide here see the same node list, and drop
the same vote."""

from __future__ import annotations

from cluster.replica.machine import CONFIGURATION
from cluster.replica.replica import Phase, Replica
from cluster.replica.sync import Choice, choose


def unlisted_voter(replica: Replica) -> int | None:
    machine, view = replica.machine, replica.view
    if replica.phase is not Phase.READ_ONLY:
        return None
    unlisted = machine.electorate.keys() - machine.configured_votes().keys()
    if len(unlisted) != 1 or machine.uncommitted_writes(CONFIGURATION):
        return None
    node_id = unlisted.pop()
    choice = choose(view.election.states, replica.uuid, view.ring_sequence, node_id)
    return node_id if isinstance(choice, Choice) and choice.source == replica.node_id else None
