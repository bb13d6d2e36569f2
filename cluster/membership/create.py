"""Creates a cluster with this node as its first member. The node's store keeps its content and becomes the
cluster's."""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.control.membership_requests import Preview
from cluster.corosync import conf, names
from cluster.corosync.conf.edits import TOKEN_COEFFICIENT_MS
from cluster.errors import InvalidInput
from cluster.membership import waiting
from cluster.membership.host import Host
from cluster.membership.keys import KEY_BYTES_MAX, KEY_BYTES_MIN
from cluster.membership.preflight import local as preflight
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message
from cluster.model import Link, Node

QUORATE_S = 120.0


@dataclass(frozen=True, slots=True)
class CreatePlan:
    cluster_name: str
    links: tuple[Link, ...]
    node_id: int = 1
    votes: int = 1
    token_coefficient: int = TOKEN_COEFFICIENT_MS


def plan_create(
    host: Host,
    clustername: str,
    links: Mapping[int, str],
    nodeid: int | None = None,
    votes: int | None = None,
    token_coefficient: int = TOKEN_COEFFICIENT_MS,
) -> CreatePlan:
    """Validates the input. Link 0 defaults to the address of this node's name."""
    return CreatePlan(
        names.cluster_name(clustername),
        names.links(links, allow_loopback=host.engine_name != "corosync") if links else (default_link(host),),
        1 if nodeid is None else names.node_id(nodeid),
        1 if votes is None else names.votes(votes, minimum=1),
        names.token_coefficient(token_coefficient),
    )


def default_link(host: Host) -> Link:
    """Raises InvalidInput if other nodes cannot use this node's address."""
    try:
        address = names.link_address(host.address, "link0", allow_loopback=host.engine_name != "corosync")
    except InvalidInput as error:
        message = Message(
            "This node's name resolves to {address}, which cannot be a link. Choose an address.", address=host.address
        )
        raise InvalidInput(message, fields={"link0": message}) from error
    return Link(0, address)


async def create(host: Host, plan: CreatePlan, journal: Journal, task: TaskLog, clock: Clock) -> None:
    """On failure, restores the store and the files byte for byte and raises TaskFailed."""
    await run(_Creation(host, plan, clock).workflow(), journal, task)


async def preview_create(host: Host, plan: CreatePlan, user: str, clock: Clock) -> Preview:
    return await preview(_Creation(host, plan, clock).workflow(), user)


def undo_steps(host: Host) -> dict[str, UndoStep]:
    """Also used by join and leave."""

    async def restore_store(facts: Mapping[str, str]) -> None:
        if "backup" in facts:
            await host.restore_store(facts["backup"])

    async def restore_configuration(facts: Mapping[str, str]) -> None:
        await host.restore_configuration()

    async def stop_engine(facts: Mapping[str, str]) -> None:
        await host.stop_engine()

    return {
        "backup": UndoStep(Message("Restore this node's configuration"), restore_store),
        "configuration": UndoStep(Message("Restore the previous key and corosync.conf"), restore_configuration),
        "engine": UndoStep(Message("Stop {engine}", engine=engine_word(host)), stop_engine),
    }


def engine_word(host: Host) -> str:
    return "corosync" if host.engine_name == "corosync" else Message("corosync (simulated)")


class _Creation:
    def __init__(self, host: Host, plan: CreatePlan, clock: Clock) -> None:
        self._host, self._plan, self._clock = host, plan, clock
        self._node = Node(host.name, plan.node_id, plan.votes, plan.links)
        self._conf, self._key = b"", b""

    def workflow(self) -> Workflow:
        return Workflow(
            "create",
            [
                Step("check", Message("Check this node"), self._check, 30.0, read_only=True),
                Step(
                    "prepare",
                    Message("Generate the cluster key and corosync.conf"),
                    self._prepare,
                    30.0,
                    read_only=True,
                ),
                Step("backup", Message("Back up the configuration"), self._backup, 60.0),
                Step("configuration", Message("Write the cluster key and corosync.conf"), self._install, 15.0),
                Step("store", Message("Initialize the cluster configuration"), self._found, 30.0),
                Step("engine", Message("Start {engine}", engine=engine_word(self._host)), self._start, 45.0),
                Step("quorum", Message("Wait for quorum"), self._quorate, QUORATE_S + 5),
            ],
            [Step("settle", Message("Clean up"), self._settle, 15.0)],
            undo_steps(self._host),
            f"Created the cluster {self._plan.cluster_name} with {self._host.name} as its first node.",
        )

    async def _check(self, run: Run) -> None:
        preflight.settle_findings(await preflight.inspect_create(self._host, self._plan.links), run)

    async def _prepare(self, run: Run) -> str:
        plan = self._plan
        document = conf.new(plan.cluster_name, self._node, plan.token_coefficient)
        verification = conf.verify(document)
        if not verification.ok:
            raise InvalidInput(" ".join(verification.errors))
        self._conf = conf.render(document).encode()
        await self._host.check_configuration(self._conf)
        present = await self._host.read_local_key()
        if present is not None and KEY_BYTES_MIN <= len(present) <= KEY_BYTES_MAX:
            self._key = present
            return "OK, using the existing key"
        self._key = await self._host.generate_key()
        return "OK"

    async def _backup(self, run: Run) -> None:
        run.note(backup=await self._host.backup_store())

    async def _install(self, run: Run) -> None:
        await self._host.install_configuration(self._conf, self._key)

    async def _found(self, run: Run) -> None:
        await self._host.found_cluster(str(uuid.uuid4()), self._conf)

    async def _start(self, run: Run) -> None:
        await self._host.start_engine()

    async def _quorate(self, run: Run) -> None:
        await waiting.until_quorate(self._host, [self._node], run, self._clock, QUORATE_S / 2)
        await waiting.until_synchronised(self._host, run, self._clock, QUORATE_S / 2)

    async def _settle(self, run: Run) -> None:
        await self._host.settle()
        await self._host.cluster_log(f"cluster {self._plan.cluster_name} created by {run.user}")
