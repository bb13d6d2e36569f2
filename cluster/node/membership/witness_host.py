"""The daemon's implementation of `WitnessHost`."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from cluster.control import witness_agent
from cluster.membership.votes.witness_rule import PATH, WitnessInvitation
from cluster.model import ClusterState, WitnessSeen
from cluster.node.membership.change_host import ChangingHost
from cluster.node.membership.host import NodeHost
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import AnyOperation


class NodeWitnessHost(ChangingHost):
    def __init__(
        self, host: NodeHost, local_store: LocalStore, board: Board, state: Callable[[], ClusterState | None]
    ) -> None:
        super().__init__(host)
        self._local_store, self._board, self._state = local_store, board, state

    async def enrol(self, invitation: WitnessInvitation, cluster: str) -> tuple[bytes, bytes]:
        return await witness_agent.enrol(_agent(invitation), cluster)

    async def release_token(self, invitation: WitnessInvitation) -> None:
        await witness_agent.withdraw(_agent(invitation))

    async def enrolment_done(self, invitation: WitnessInvitation) -> None:
        await witness_agent.done(_agent(invitation))

    async def commit_witness(self, document: bytes, expected_digest: str, record: bytes | None) -> None:
        operations: list[AnyOperation] = [Expect(CONFIGURATION, expected_digest), Write(CONFIGURATION, document)]
        present = self._local_store.tree.read(PATH)
        if record is not None:
            operations += [Mkdir("priv", parents=True), Write(PATH, record, create=True)]
        elif present is not None:
            operations += [Expect(PATH, digest_of(present)), Remove(PATH)]
        await self._host.commit(operations)
        await self._host.activate_configuration()

    async def witness_seen(self) -> Mapping[str, WitnessSeen]:
        document = self._local_store.document()
        nodes = document.nodes() if document is not None else ()
        cards = {node.name: self._board.card(node.node_id) for node in nodes}
        return {name: card.witness for name, card in cards.items() if card.online and card.witness is not None}

    async def witness_votes(self) -> int:
        state = self._state()
        return state.witness.votes if state is not None and state.witness is not None else 0


def _agent(invitation: WitnessInvitation) -> witness_agent.Agent:
    return witness_agent.Agent(invitation.address, invitation.port, invitation.fingerprint, invitation.token)
