"""Verifies another node's request for a stream, and routes it to the subject that serves it."""

from __future__ import annotations

import time
from dataclasses import dataclass, field

from cluster.control.console_requests import PeerLine
from cluster.control.line import Line
from cluster.control.proof import ReplayCache, check_proof
from cluster.errors import NotInCluster
from cluster.message import Message
from cluster.node import peer_lines
from cluster.node.acceptance.local import LocalSteps
from cluster.node.acceptance.messages import AcceptanceCall
from cluster.node.access import require
from cluster.node.access.keys import Keys
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read
from cluster.node.backup.jobs.assembly import Jobs
from cluster.node.bulk.steps import GuestSteps
from cluster.node.ceph.loader import CephLoader
from cluster.node.ceph.operations.messages import CephCall
from cluster.node.dispatch import handles
from cluster.node.evacuation.local import LocalEvacuation
from cluster.node.evacuation.messages import EvacuationCall
from cluster.node.guests.console.consoles import Consoles
from cluster.node.migration.assembly import Migration
from cluster.node.migration.calls import Answer
from cluster.node.migration.messages import FetchDisc
from cluster.node.network_rollout.member import Member
from cluster.node.network_rollout.messages import RolloutCall
from cluster.node.network_test.messages import ProbeCall
from cluster.node.network_test.responder import Responder
from cluster.node.replication.assembly import Replication
from cluster.node.replication.messages import CopyCall
from cluster.node.shell.sessions import Shells
from cluster.node.storage.peer_images import PeerImages
from cluster.node.updates.local import LocalUpdates
from cluster.node.updates.messages import DescribeUpdates, ReleaseCall, ReleaseWanted
from cluster.node.volume_copies.messages import ReceiveVolume
from cluster.node.volume_copies.target import CopyTarget


@dataclass(frozen=True)
class PeerLineHandlers:
    consoles: Consoles
    migration: Migration
    images: PeerImages
    backup_jobs: Jobs
    replication: Replication
    probes: Responder
    keys: Keys
    rights: Rights
    rollout: Member
    shells: Shells
    updates: LocalUpdates
    evacuation: LocalEvacuation
    copies: CopyTarget
    ceph: CephLoader
    guest_steps: GuestSteps
    acceptance: LocalSteps
    seen: ReplayCache = field(default_factory=ReplayCache)

    @handles(PeerLine, require.no_user)
    async def open(self, request: PeerLine) -> Line:
        key = self.keys.corosync()
        if not key:
            raise NotInCluster(Message("This node is not in a cluster."))
        check_proof(key, request.proof.reveal(), request.node_id, request.body, time.time(), self.seen)
        wanted = peer_lines.read(request.body)
        if isinstance(wanted, peer_lines.ImageWanted | FetchDisc):
            demand_read(self.rights, wanted.user, wanted.volume)
        if isinstance(wanted, peer_lines.ImageWanted):
            return await self.images.give(wanted.volume)
        if isinstance(wanted, ReleaseWanted):
            return await self.updates.release.send(wanted)
        if isinstance(wanted, peer_lines.ShellWanted):
            return await self.shells.open(wanted.user)
        if isinstance(wanted, peer_lines.GuestStep):
            return Answer(self.guest_steps.run(wanted))
        if isinstance(wanted, AcceptanceCall):
            return Answer(self.acceptance.respond(wanted))
        if not isinstance(wanted, peer_lines.ConsoleWanted):
            return self._answer(wanted)
        self.rights.demand(wanted.user, f"/vms/{wanted.guest_id}", "VM.Console")
        return await self.consoles.open_here(wanted.guest_id, text=wanted.text, device=wanted.device)

    def _answer(self, call: peer_lines.Call) -> Line:
        if isinstance(call, peer_lines.JobWanted):
            return self.backup_jobs.line_for(call)
        if isinstance(call, ProbeCall):
            return Answer(self.probes.answer(call))
        if isinstance(call, RolloutCall):
            return Answer(self.rollout.respond(call))
        if isinstance(call, DescribeUpdates):
            return Answer(self.updates.describe(call))
        if isinstance(call, ReleaseCall):
            return Answer(self.updates.release.respond(call))
        if isinstance(call, EvacuationCall):
            return Answer(self.evacuation.respond(call))
        if isinstance(call, CephCall):
            return Answer(self.ceph.respond(call))
        if isinstance(call, ReceiveVolume):
            return Answer(self.copies.receive(call))
        return self.replication.line_for(call) if isinstance(call, CopyCall) else self.migration.line_for(call)
