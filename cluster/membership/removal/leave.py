"""Leave the cluster: the majority goes on without this node, and this node becomes stand-alone, without reinstallation.

While the node is still a member the cluster commits a configuration without it; from then on only this node changes,
and what fails is taken back here, so that leaving again finishes it. A node that the cluster has removed already, or
with `force` one that has lost its cluster, does the local part alone. How steps run is `steps.py`.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.control.membership_requests import Preview
from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum
from cluster.membership import waiting
from cluster.membership.configuration import read_configuration
from cluster.membership.create import engine_word, local_undo_steps
from cluster.membership.host import Host
from cluster.membership.join.add_node import CONFIGURATION
from cluster.membership.join.undo import Joined, JoinMemory
from cluster.membership.removal import tombstone
from cluster.membership.removal.plan import check_plan, plan_removal
from cluster.membership.removal.remove_node import farewell
from cluster.membership.removal.undo import back
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Account, Run, Step, UndoStep, Workflow, run
from cluster.message import Message

REMOVAL_S = 40.0
AGAIN = "Run Leave Cluster again to make this node standalone."


async def leave(
    host: Host, force: bool, journal: Journal, account: Account, clock: Clock, even_if_alive: bool = False
) -> None:
    """Raises TaskFailed; then this node's files and store are as before, and the sentence says what the cluster knows.

    With `force` nothing is asked of the cluster when it cannot answer: without quorum, or with nobody there. Then the
    absent nodes are tried, and one that answers forbids it but for `even_if_alive`."""
    await run(_Leaving(host, force, clock, even_if_alive=even_if_alive).workflow(), journal, account)


async def preview_leave(host: Host, force: bool, user: str, clock: Clock, even_if_alive: bool = False) -> Preview:
    return await preview(_Leaving(host, force, clock, even_if_alive=even_if_alive).workflow(), user)


async def undo_join(
    host: Host, joined: Joined, memory: JoinMemory, force: bool, journal: Journal, account: Account, clock: Clock
) -> None:
    """Leave, and be again what this node was before it joined. Raises as `leave`; then it can be undone still."""
    await run(_Leaving(host, force, clock, joined.backup).workflow(), journal, account)
    memory.forget()


def undo_steps(host: Host, *, at_start: bool = False) -> dict[str, UndoStep]:
    """How each step of leaving is taken back, from the journal's facts. `at_start`: the daemon is only starting, its
    store is not open, and it starts the engine by itself."""

    async def put_back(facts: Mapping[str, str]) -> str | None:
        if "entry" not in facts:
            return ""
        if at_start:
            return f"The cluster may have removed this node already. {AGAIN}"
        return await _put_entry_back(host, facts["entry"].encode())

    async def start_engine(facts: Mapping[str, str]) -> str | None:
        if at_start or "stopped" not in facts:
            return ""
        await host.start_engine()
        return None

    local = local_undo_steps(host)
    return {
        "removal": UndoStep(Message("Add this node back to the cluster configuration"), put_back),
        "engine": UndoStep(Message("Start {host} again", host=engine_word(host)), start_engine),
        "backup": local["backup"],
        "configuration": local["configuration"],
    }


class _Leaving:
    """One leaving under way; what one step learns and a later one needs."""

    def __init__(self, host: Host, force: bool, clock: Clock, former: str = "", *, even_if_alive: bool = False) -> None:
        """`former` is the copy of this node's own store that is put back; without, it keeps what the cluster has."""
        self._host, self._force, self._clock, self._former = host, force, clock, former
        self._even_if_alive = even_if_alive
        self._document = conf.Document(conf.Section())
        self._digest, self._cluster_name = "", ""
        self._asks, self._confirmed = False, False

    def workflow(self) -> Workflow:
        word = engine_word(self._host)
        return Workflow(
            "leave",
            [
                Step(
                    "check",
                    Message("Check that the cluster can continue without this node"),
                    self._check,
                    30.0,
                    looks=True,
                ),
                Step("removal", Message("Remove this node from the cluster configuration"), self._remove, REMOVAL_S),
                Step("engine", Message("Disconnect from the cluster and stop {word}", word=word), self._stop, 60.0),
                Step("backup", Message("Back up the configuration"), self._backup, 60.0),
                Step("configuration", Message("Remove the cluster key and corosync.conf"), self._clear, 15.0),
                Step("store", self._what_becomes_of_the_store, self._separate, 45.0),
            ],
            [Step("settle", Message("Clean up"), self._settle, 15.0)],
            undo_steps(self._host),
            f"{self._host.name} is now standalone. Sign in again: the cluster's tickets are no longer valid here.",
        )

    async def _check(self, run: Run) -> str:
        stored = await read_configuration(self._host)
        self._document, self._digest = conf.parse(stored.data), stored.digest
        self._cluster_name = self._document.cluster_name
        if self._document.node(self._host.name) is None or await self._host.told_removed():
            self._confirmed = True
            return f"OK, {self._cluster_name} has already removed this node"
        try:
            await self._check_quorum()
        except NoQuorum as error:
            if not self._force:
                raise NoQuorum(f"{error.message} Use force to leave without updating the cluster.") from error
            run.warn(f"{error.message} The cluster is not updated; remove this node there as well.")
            if not self._former:  # a join that is undone takes back what this node itself did a moment ago
                await self._check_nobody_answers(run)
            return "OK, by force"
        except Conflict as error:
            if not self._force:
                raise Conflict(
                    f"{error.message} Use force to dissolve the cluster and make the node standalone."
                ) from error
            run.warn(f"The cluster {self._cluster_name} is dissolved, because this is its last node.")
            return "OK, by force"
        self._asks = True
        return "OK"

    async def _check_nobody_answers(self, run: Run) -> None:
        """The others may go on without this node, or wait for its vote: who is alive has a say in it."""
        absent = sorted({one.name for one in self._document.nodes()} - await self._host.online_nodes())
        alive = await self._host.answering_nodes()
        silent = [name for name in absent if name not in alive]
        if silent:
            run.warn(Message("No response from {names}.", names=", ".join(silent)))
        if not alive:
            return
        said = "; ".join(
            Message("{name} answers at {names}", name=name, names=", ".join(addresses))
            for name, addresses in sorted(alive.items())
        )
        if not self._even_if_alive:
            raise Conflict(
                f"{said}, so not all the other nodes are down. Repair the links, or remove this node from another "
                "node. To leave anyway, confirm leaving even if a node is alive."
            )
        run.warn(f"{said}, and still counts this node as an offline member.")

    async def _check_quorum(self) -> None:
        state = await waiting.settled(self._host, self._clock)
        if not state.writable:
            raise NoQuorum(state.reason or "The cluster has no quorum.")
        online = await self._host.online_nodes()
        check_plan(plan_removal(self._document.nodes(), online, self._host.name, writable=True))

    async def _remove(self, run: Run) -> str | None:
        if not self._asks:
            return "nothing to do"
        entry = self._document.node(self._host.name)
        assert entry is not None
        # corosync itself cannot be asked whether it would take this: here it wants to find this node's name in it.
        without = conf.remove_node(self._document, self._host.name)
        changed = conf.render(await witness_rule.fit(self._host, without)).encode()
        run.note(entry=self._document.source.decode())
        await self._host.cluster_log(f"{self._host.name} leaves the cluster {self._cluster_name}, by {run.user}")
        tree_change = await farewell(self._host, self._clock, entry, run.user, left=True)
        await self._host.commit_removal(changed, self._digest, entry.node_id, tree_change)
        self._confirmed = True
        return None

    async def _stop(self, run: Run) -> None:
        """In good order, so nobody waits for this node's silence; those who stay then have their engines told."""
        run.note(stopped="yes")
        await self._host.leave_groups()
        await self._host.stop_engine()

    async def _backup(self, run: Run) -> str:
        """Only now: a store of an earlier moment must never come back to a cluster it still votes in."""
        name = await self._host.backup_store()
        run.note(backup=name)
        return f"OK, {name}"

    async def _clear(self, run: Run) -> None:
        await self._host.remove_configuration()

    @property
    def _what_becomes_of_the_store(self) -> str:
        if self._former:
            return "Restore the configuration from before the join"
        return "Convert the configuration to standalone, with new keys"

    async def _separate(self, run: Run) -> None:
        if self._former:
            await self._host.restore_store(self._former, keep=True)
        else:
            await self._host.separate_store(self._confirmed)

    async def _settle(self, run: Run) -> None:
        await self._host.settle()
        await self._host.cluster_log(f"{self._host.name} left the cluster {self._cluster_name}")


async def _put_entry_back(host: Host, before: bytes) -> str | None:
    """This node's entry as it was in `before`, while the store can still be written."""
    stored = await host.store_read(CONFIGURATION)
    former = conf.parse(before).node(host.name)
    if stored is None or former is None:
        return ""
    document = conf.parse(stored.data)
    if document.node(host.name) is not None:
        return ""
    if not (await host.store_state()).writable:
        return f"This node was removed from the cluster. {AGAIN}"
    stone = await host.store_read(tombstone.stone_path(host.name))
    if stone is not None:
        await host.store_clean((await back(host, tombstone.read(stone.data)))[0])
    changed = conf.render(await witness_rule.fit(host, conf.add_node(document, former))).encode()
    await host.write_configuration(changed, stored.digest)
    return None
