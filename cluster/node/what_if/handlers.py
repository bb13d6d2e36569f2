"""Simulates failures on the committed corosync.conf, without changing anything."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.control.what_if_requests import Partition, Simulation, WhatIf
from cluster.corosync.conf import Document
from cluster.engine.quorum_options import quorum_options, witness_of
from cluster.errors import NotInCluster
from cluster.health.what_if import scenario
from cluster.health.what_if.outcome import Configured, Scenario, Side, simulate
from cluster.health.what_if.report import describe, level_of
from cluster.message import Message, joined
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.what_if.ceph import CephSimulator


@dataclass(frozen=True)
class WhatIfHandlers:
    document: Callable[[], Document | None]
    ceph: CephSimulator

    @handles(WhatIf, require.active_user)
    async def what_if(self, request: WhatIf) -> Simulation:
        document = self.document()
        if document is None:
            raise NotInCluster(Message("This node is not in a cluster, so there is no failure to simulate."))
        configured = Configured(document.nodes(), quorum_options(document), witness_of(document))
        result = simulation(configured, request)
        if ceph := self.ceph.outcome(configured.nodes, _scenario(configured, request), request.user):
            result["ceph"] = ceph
            if ceph["level"] == "bad" and result["level"] != "bad":
                result["level"] = "bad"
                result["sentence"] = joined([result["sentence"], Message("Guests on Ceph would hang.")])
                result["step"] = Message("Bring Ceph's nodes, disks and network back online.")
        return result


def _scenario(configured: Configured, request: WhatIf) -> Scenario:
    return scenario.read(
        configured.nodes, request.off, request.split, request.links, witness=request.witness, anew=request.anew
    )


def simulation(configured: Configured, request: WhatIf) -> Simulation:
    outcome = simulate(configured, _scenario(configured, request))
    report = describe(configured, outcome)
    return {
        "level": report.level,
        "sentence": report.sentence,
        "step": report.step,
        "consequences": list(report.consequences),
        "configured_votes": outcome.configured_votes,
        "off": list(outcome.off),
        "has_witness": outcome.has_witness,
        "sides": [_partition(side, words) for side, words in zip(outcome.sides, report.sides, strict=True)],
    }


def _partition(side: Side, sentences: tuple[str, ...]) -> Partition:
    return {
        "nodes": list(side.nodes),
        "level": level_of(side),
        "votes": side.votes,
        "expected_votes": side.expected_votes,
        "needed_votes": side.needed_votes,
        "witness": side.witness,
        "quorate": side.quorate,
        "writable": side.writable,
        "store_votes": side.store_votes,
        "store_needed": side.store_needed,
        "spare_votes": side.spare_votes,
        "apart": [list(pair) for pair in side.apart],
        "sentences": list(sentences),
    }
