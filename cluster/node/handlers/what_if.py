"""Requests that look ahead and touch nothing: what would be if nodes or links failed."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.control.what_if_requests import WhatIf
from cluster.corosync.conf import Document
from cluster.engine.quorum_options import quorum_options, witness_of
from cluster.errors import NotInCluster
from cluster.health.what_if import report as what_if_words
from cluster.health.what_if import scenario as what_if_text
from cluster.health.what_if.outcome import Configured, Scenario, Side, suppose

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def what_if(request: WhatIf) -> Any:
        document = node.document()
        if document is None:
            raise NotInCluster("This node is not in a cluster, so there is nothing that could split.")
        configured = configured_in(document)
        scenario = what_if_text.read(
            configured.nodes, request.off, request.split, request.links, witness=request.witness, anew=request.anew
        )
        return answer(configured, scenario)

    return {WhatIf: what_if}


def configured_in(document: Document) -> Configured:
    return Configured(document.nodes(), quorum_options(document), witness_of(document))


def answer(configured: Configured, scenario: Scenario) -> dict[str, Any]:
    supposed = suppose(configured, scenario)
    told = what_if_words.tell(configured, supposed)
    return {
        "level": told.level,
        "sentence": told.sentence,
        "step": told.step,
        "consequences": list(told.consequences),
        "configured_votes": supposed.configured_votes,
        "off": list(supposed.off),
        "has_witness": supposed.has_witness,
        "sides": [_side(side, words) for side, words in zip(supposed.sides, told.sides, strict=True)],
    }


def _side(side: Side, sentences: tuple[str, ...]) -> dict[str, Any]:
    return {
        "nodes": list(side.nodes),
        "level": what_if_words.level_of(side),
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
