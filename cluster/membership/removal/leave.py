"""Leaves the cluster, making this node standalone without a reinstallation.

The cluster first commits a configuration without this node. Later failures are rolled back locally, so leaving again
finishes the job. A node that was already removed, or that is forced to leave without quorum, does only the local part.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.availability import status, store_copies
from cluster.control.membership_requests import Preview
from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum
from cluster.membership import ceph, create, waiting
from cluster.membership.configuration import is_link_change_pending, read_configuration
from cluster.membership.create import engine_word
from cluster.membership.host import Host
from cluster.membership.join.undo import Joined, JoinMemory
from cluster.membership.links import trial
from cluster.membership.removal import tombstone
from cluster.membership.removal.plan import check_plan, plan_removal
from cluster.membership.removal.remove_node import removal_cleanup
from cluster.membership.removal.undo import restoration
from cluster.membership.votes import witness_rule
from cluster.membership.votes.expected_votes import responding_nodes
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message, joined
from cluster.replica.machine import CONFIGURATION

REMOVAL_S = 40.0
USE_FORCE = Message("Use force to leave without updating the cluster.")
STILL_NEEDED = Message("The other nodes still need this node's vote. Bring all nodes online.")
DISSOLVE = Message("Use force to dissolve the cluster and make the node standalone.")
KEEPS_CEPH = Message("This node keeps its Ceph daemons. Keep the lost nodes off: only one cluster may manage Ceph.")
LOSES_CEPH = Message(
    "This node will be locked out of Ceph and its storages. Migrate or shut down the guests that use them. If the "
    "cluster is permanently lost, run 'pveceph unlock --gone-for-good' afterwards."
)
AGAIN = "Run Leave cluster again to make this node standalone."


async def leave(
    host: Host, force: bool, journal: Journal, task: TaskLog, clock: Clock, even_if_alive: bool = False
) -> None:
    """With `force` and no quorum, an absent node that responds blocks leaving, unless `even_if_alive`. Raises
    TaskFailed."""
    await run(_Leaving(host, force, clock, even_if_alive=even_if_alive).workflow(), journal, task)


async def preview_leave(host: Host, force: bool, user: str, clock: Clock, even_if_alive: bool = False) -> Preview:
    return await preview(_Leaving(host, force, clock, even_if_alive=even_if_alive).workflow(), user)


async def undo_join(
    host: Host, joined: Joined, memory: JoinMemory, force: bool, journal: Journal, task: TaskLog, clock: Clock
) -> None:
    """Leaves and restores the store from before the join. After a failure it can be retried."""
    await run(_Leaving(host, force, clock, joined.backup).workflow(), journal, task)
    memory.forget()


def undo_steps(host: Host, *, at_start: bool = False) -> dict[str, UndoStep]:
    """With `at_start` the daemon is starting: its store is not open, and it starts the engine itself."""

    async def restore_entry(facts: Mapping[str, str]) -> str | None:
        if "entry" not in facts:
            return ""
        if at_start:
            return f"The cluster may have removed this node already. {AGAIN}"
        return await _restore_entry(host, facts["entry"].encode())

    async def start_engine(facts: Mapping[str, str]) -> str | None:
        if at_start or "stopped" not in facts:
            return ""
        await host.start_engine()
        return None

    local = create.undo_steps(host)
    return {
        "removal": UndoStep(Message("Add this node back to the cluster configuration"), restore_entry),
        "engine": UndoStep(Message("Start {engine} again", engine=engine_word(host)), start_engine),
        "backup": local["backup"],
        "configuration": local["configuration"],
    }


class _Leaving:
    def __init__(self, host: Host, force: bool, clock: Clock, former: str = "", *, even_if_alive: bool = False) -> None:
        """`former` is the backup to restore. Without one, the node keeps the cluster's content."""
        self._host, self._force, self._clock, self._former_store = host, force, clock, former
        self._even_if_alive = even_if_alive
        self._document = conf.Document(conf.Section())
        self._digest, self._cluster_name = "", ""
        self._updates_cluster, self._confirmed = False, False

    def workflow(self) -> Workflow:
        disconnect = Message("Disconnect from the cluster and stop {engine}", engine=engine_word(self._host))
        check = Message("Check that the cluster can continue without this node")
        restore = Message("Restore the configuration from before the join")
        convert = Message("Convert the configuration to standalone, with new keys")
        return Workflow(
            "leave",
            [
                Step("check", check, self._check, 30.0, read_only=True),
                Step("removal", Message("Remove this node from the cluster configuration"), self._remove, REMOVAL_S),
                Step("engine", disconnect, self._stop, 60.0),
                Step("backup", Message("Back up the configuration"), self._backup, 60.0),
                Step("configuration", Message("Remove the cluster key and corosync.conf"), self._clear, 15.0),
                Step("store", restore if self._former_store else convert, self._separate, 45.0),
            ],
            [Step("settle", Message("Clean up"), self._settle, 15.0)],
            undo_steps(self._host),
            f"{self._host.name} is now standalone. Sign in again: the cluster's tickets are no longer valid here.",
        )

    async def _check(self, run: Run) -> str:
        stored = await read_configuration(self._host)
        self._document = await self._host.departing(self._host.name) or conf.parse(stored.data)
        self._digest, self._cluster_name = stored.digest, self._document.cluster_name
        if await ceph.is_deployed(self._host) and any(one.name != self._host.name for one in self._document.nodes()):
            run.warn(LOSES_CEPH)
        if self._document.node(self._host.name) is None or await self._host.reported_removed():
            self._confirmed = True
            await self._warn_about_ha(run)
            return f"OK, {self._cluster_name} has already removed this node"
        try:
            await self._check_quorum()
        except NoQuorum as error:
            if not self._force:
                raise NoQuorum(joined([error.message, USE_FORCE])) from error
            run.warn(joined([error.message, Message("The cluster is not updated; remove this node there as well.")]))
            if not self._former_store:  # undoing a join only reverts this node's own recent change
                await self._check_nobody_answers(run)
            await self._warn_about_ha(run)
            if await ceph.obstacle(self._host, self._host.name):  # it cannot be retired without quorum
                run.warn(KEEPS_CEPH)
            return "OK, by force"
        except Conflict as error:
            await ceph.check_unused(self._host, self._host.name)
            if not self._force:
                raise Conflict(joined([error.message, DISSOLVE])) from error
            run.warn(
                Message("The cluster {name} is dissolved, because this is its last node.", name=self._cluster_name)
            )
            return "OK, by force"
        await ceph.check_unused(self._host, self._host.name)
        if await is_link_change_pending(self._host):
            raise Conflict(trial.PENDING)
        self._confirmed = conf.parse(stored.data).node(self._host.name) is None  # its vote has just been dropped
        self._updates_cluster = not self._confirmed
        return "OK"

    async def _warn_about_ha(self, run: Run) -> None:
        host, members = self._host, [one.name for one in self._document.nodes()]
        if self._former_store:  # its content is known only after the restore
            return
        archive = f"{tombstone.folder(host.name)}/"
        paths = [
            path
            for path in await host.store_paths()
            if store_copies.is_input(path, host.name) or path.startswith(archive)
        ]
        files = {path: stored.data for path in paths if (stored := await host.store_read(path))}
        if store_copies.may_conflict(tombstone.outdated_files(files, host.name, members), host.name):
            run.warn(store_copies.DISARMED)

    async def _check_nobody_answers(self, run: Run) -> None:
        """Nodes that are still running may be waiting for this node's vote."""
        absent = sorted({one.name for one in self._document.nodes()} - await self._host.online_nodes())
        alive = await self._host.answering_nodes()
        silent = [name for name in absent if name not in alive]
        if silent:
            run.warn(Message("No response from {names}.", names=", ".join(silent)))
        if not alive:
            return
        responding = responding_nodes(alive)
        if not self._even_if_alive:
            raise Conflict(
                Message(
                    "{responding}, so not all the other nodes are down. Repair the links, or remove this node from "
                    "another node. To leave anyway, confirm leaving even if a node is alive.",
                    responding=responding,
                )
            )
        run.warn(Message("{responding}, and still counts this node as an offline member.", responding=responding))

    async def _check_quorum(self) -> None:
        state = await waiting.settled(self._host, self._clock)
        if not state.writable:
            raise NoQuorum(state.reason or Message("The cluster has no quorum."))
        if await self._host.departing(self._host.name):
            raise NoQuorum(STILL_NEEDED)
        online = await self._host.online_nodes()
        check_plan(plan_removal(self._document.nodes(), online, self._host.name, writable=True))

    async def _remove(self, run: Run) -> str | None:
        if not self._updates_cluster:
            return "nothing to do"
        entry = self._document.node(self._host.name)
        assert entry is not None
        # `corosync -t` cannot check this file, because it expects to find the local node in it.
        without = conf.remove_node(self._document, self._host.name)
        changed = conf.render(await witness_rule.fit(self._host, without)).encode()
        run.note(entry=self._document.source.decode())
        await self._host.cluster_log(f"{self._host.name} leaves the cluster {self._cluster_name}, by {run.user}")
        tree_change = await removal_cleanup(self._host, self._clock, entry, run.user, left=True)
        await self._host.commit_removal(changed, self._digest, entry.node_id, tree_change)
        self._confirmed = True
        return None

    async def _stop(self, run: Run) -> None:
        """Leaves the groups first, so that the other nodes do not wait for a timeout."""
        run.note(stopped="yes")
        await self._host.leave_groups()
        await self._host.stop_engine()

    async def _backup(self, run: Run) -> str:
        """Not earlier: an older store must never be restored into a cluster in which it still votes."""
        name = await self._host.backup_store()
        run.note(backup=name)
        return f"OK, {name}"

    async def _clear(self, run: Run) -> None:
        await self._host.remove_configuration()

    async def _separate(self, run: Run) -> None:
        if self._former_store:
            await self._host.restore_store(self._former_store, keep=True)
            if (stored := await self._host.store_read(status.PATH)) and store_copies.is_unconfirmed(stored.data):
                run.warn(store_copies.DISARMED)
        else:
            await self._host.separate_store(self._confirmed)

    async def _settle(self, run: Run) -> None:
        await self._host.settle()
        await self._host.cluster_log(f"{self._host.name} left the cluster {self._cluster_name}")


async def _restore_entry(host: Host, before: bytes) -> str | None:
    """Restores this node's entry from `before`, if the store is still writable."""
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
        await host.store_clean((await restoration(host, tombstone.read(stone.data)))[0])
    changed = conf.render(await witness_rule.fit(host, conf.add_node(document, former))).encode()
    await host.write_configuration(changed, stored.digest)
    return None
