"""Handlers for the witness (QDevice) and the expected votes."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.link_requests import ExpectedPlan, PlanExpected, SetExpected
from cluster.control.membership_requests import Preview
from cluster.control.responses import TaskStarted
from cluster.control.witness_requests import PlanWitness, RemoveWitness, SetUpWitness, WitnessTold
from cluster.errors import NotInCluster
from cluster.membership.configuration import NOT_IN_CLUSTER
from cluster.message import Message
from cluster.model import WitnessState
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.membership.expected_votes import Expected
from cluster.node.membership.witness import Witness
from cluster.node.polling import until
from cluster.node.status.publisher import Publisher
from cluster.node.store.quorum import StoreQuorum

QUORATE_S = 4.0


@dataclass(frozen=True)
class VoteHandlers:
    witness: Witness
    expected: Expected
    publisher: Publisher
    quorum: StoreQuorum

    @handles(SetUpWitness, require.root)
    async def set_up_witness(self, request: SetUpWitness) -> TaskStarted:
        return {"upid": self.witness.set_up(request)}

    @handles(RemoveWitness, require.root)
    async def remove_witness(self, request: RemoveWitness) -> TaskStarted:
        return {"upid": self.witness.remove(request)}

    @handles(PlanWitness, require.root)
    async def preview_witness(self, request: PlanWitness) -> Preview:
        return await self.witness.plan(request)

    @handles(WitnessTold, require.no_user)
    async def witness_status(self, request: WitnessTold) -> WitnessState:
        state = self.publisher.state
        if state is None or state.witness is None:
            raise NotInCluster(NOT_IN_CLUSTER)
        return state.witness

    @handles(PlanExpected, require.no_user)
    async def preview_expected(self, request: PlanExpected) -> ExpectedPlan:
        return await self.expected.plan(request.expected)

    @handles(SetExpected, require.root)
    async def set_expected(self, request: SetExpected) -> ExpectedPlan:
        plan = await self.expected.set(request)
        if plan.quorate and self.expected.lowered:  # so that the caller can start a guest next
            await until(
                lambda: self.quorum.is_overridden() or not self.expected.lowered,
                QUORATE_S,
                Message("The expected votes were lowered, but corosync does not report quorum."),
            )
        return plan
