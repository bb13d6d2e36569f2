"""Renames a node or the cluster in one atomic change of the store.

A renamed node finds its new name in the nodelist and restarts its daemon (`cluster/node/membership/renaming.py`)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.control.membership_requests import Preview
from cluster.corosync import conf, names
from cluster.errors import Conflict, InvalidInput, NoQuorum, NotFound, OutcomeUnknown
from cluster.membership import ceph, waiting
from cluster.membership.configuration import NO_QUORUM, read_configuration
from cluster.membership.create import engine_word
from cluster.membership.host import Host
from cluster.membership.references import own_paths, parent_folders
from cluster.membership.removal import tombstone
from cluster.membership.removal.remove_node import referring_files
from cluster.membership.removal.retired import predecessor
from cluster.membership.rename import changes as rename_changes
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.dry_run import preview
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message
from cluster.replica.machine import CONFIGURATION


@dataclass(frozen=True, slots=True)
class RenamePlan:
    """`node` is the current name, or empty to rename the cluster."""

    node: str
    name: str


def plan_rename(node: str, name: str) -> RenamePlan:
    if node:
        return RenamePlan(names.node_name(node), names.node_name(name, "name"))
    return RenamePlan("", names.cluster_name(name, "name"))


async def rename(host: Host, plan: RenamePlan, journal: Journal, task: TaskLog, clock: Clock) -> None:
    await run(_Renaming(host, plan, clock).workflow(), journal, task)


async def preview_rename(host: Host, plan: RenamePlan, user: str, clock: Clock) -> Preview:
    return await preview(_Renaming(host, plan, clock).workflow(), user)


def undo_steps(host: Host, *, at_start: bool = False) -> dict[str, UndoStep]:
    """With `at_start` the store is not open, so it is unknown whether the change was committed."""

    async def name_back(facts: Mapping[str, str]) -> str | None:
        if "name" not in facts:
            return ""
        if at_start:
            return f"The rename to {facts['name']} may not have completed. Run it again."
        return await _rename_back(host, RenamePlan(facts["node"], facts["name"]), facts["former"])

    return {"commit": UndoStep(Message("Restore the previous name"), name_back)}


class _Renaming:
    def __init__(self, host: Host, plan: RenamePlan, clock: Clock) -> None:
        self._host, self._plan, self._clock = host, plan, clock
        self._document, self._before = conf.Document(conf.Section()), b""
        self._moved: tuple[tuple[str, str], ...] = ()

    def workflow(self) -> Workflow:
        node, name = self._plan.node, self._plan.name
        if node:
            commit = Message("Rename the node {node} to {name} in the configuration", node=node, name=name)
            done = f"The node {node} is now named {name}. Its daemon restarts as {name} in a moment."
        else:
            commit = Message("Rename the cluster to {name} in the configuration", name=name)
            done = f"The cluster is now named {name}."
        check = Message("Check that the name is free and all nodes are online")
        reload = Message("Reload {engine} on all nodes", engine=engine_word(self._host))
        tidy = [Step("folder", Message("Delete the old node directory"), self._tidy, 15.0)] if node else []
        return Workflow(
            "rename",
            [Step("check", check, self._check, 30.0, read_only=True), Step("commit", commit, self._commit, 30.0)],
            [Step("engine", reload, self._activate, 15.0, "It is read at the next change as well."), *tidy],
            undo_steps(self._host),
            f"{done} Rename it again to undo this.",
        )

    async def _check(self, run: Run) -> None:
        stored = await read_configuration(self._host)
        self._document, self._before = conf.parse(stored.data), stored.data
        if self._plan.node:
            await self._check_node()
        else:
            self._check_cluster()
        state = await waiting.settled(self._host, self._clock)
        if not state.writable:
            raise NoQuorum(Message("Renaming is not possible now: {reason}", reason=state.reason or NO_QUORUM))

    async def _check_node(self) -> None:
        node, name = self._plan.node, self._plan.name
        if self._document.node(node) is None:
            raise NotFound(Message("No node named {name} is part of the cluster.", name=node))
        if node == name:
            raise InvalidInput(
                Message("The node is already named {name}.", name=name),
                fields={"name": Message("This is the current name.")},
            )
        await ceph.check_unused(self._host, node)
        names.check_distinct(name, (one.name for one in self._document.nodes() if one.name != node), "name")
        conf.rename_node(self._document, node, name)
        stored = await self._host.store_read(tombstone.stone_path(name))
        stone = tombstone.read(stored.data) if stored is not None else None
        was_replaced = stone and stone.is_retired and not await predecessor(self._host, name)
        if stone and not was_replaced and stone.may_be_undone(self._clock.unix_s()):
            raise Conflict(Message("The removal of {name} can still be undone. Choose another name.", name=name))
        paths = await self._host.store_paths()
        if not all(map(rename_changes.is_leftover, own_paths(paths, name))):
            raise Conflict(Message("nodes/{name} already exists in the store. Choose another name.", name=name))
        if node not in await self._host.online_nodes():
            raise Conflict(Message("{node} must be online to be renamed. Start it first.", node=node))

    def _check_cluster(self) -> None:
        if self._document.cluster_name == self._plan.name:
            message = Message("The cluster is already named {name}.", name=self._plan.name)
            raise InvalidInput(message, fields={"name": message})
        quorum = self._document.root.only("quorum")
        if quorum is not None and quorum.all("device"):
            raise Conflict(
                Message("The QDevice is bound to the cluster name. Remove it, rename the cluster and set it up again.")
            )

    async def _commit(self, run: Run) -> None:
        plan = self._plan
        change = await _change(self._host, self._document, self._before, plan)
        run.note(node=plan.node, name=plan.name, former=plan.node or self._document.cluster_name)
        await self._host.store_clean(change)
        self._moved = change.moved
        former = run.facts["former"]
        await self._host.cluster_log(
            f"{'node' if plan.node else 'cluster'} {former} renamed {plan.name}, by {run.user}"
        )

    async def _activate(self, run: Run) -> None:
        await self._host.activate_configuration()

    async def _tidy(self, run: Run) -> str | None:
        for folder in parent_folders(source for source, _ in self._moved):
            try:
                await self._host.store_clean(TreeChange(removed=(folder,)))
            except Conflict:
                return f"{folder} is not empty; the node deletes leftover status files when it restarts"
            except (NoQuorum, OutcomeUnknown):  # the node is already restarting, and its vote is needed
                return f"{self._plan.name} deletes it after its restart"
        return None


async def _change(host: Host, document: conf.Document, before: bytes, plan: RenamePlan) -> TreeChange:
    if not plan.node:
        text = conf.render(conf.rename_cluster(document, plan.name)).encode()
        return TreeChange(expected={CONFIGURATION: conf.digest(before)}, written={CONFIGURATION: text})
    text = conf.render(conf.rename_node(document, plan.node, plan.name)).encode()
    files, paths = await referring_files(host), await host.store_paths()
    return rename_changes.change(text, before, files, paths, plan.node, plan.name)


async def _rename_back(host: Host, done: RenamePlan, former: str) -> str | None:
    """Renames back if the change was committed."""
    stored = await host.store_read(CONFIGURATION)
    document = conf.parse(stored.data) if stored is not None else None
    if stored is None or document is None:
        return ""
    held = document.node(done.name) is not None if done.node else document.cluster_name == done.name
    if not held:
        return ""
    plan = RenamePlan(done.name if done.node else "", former)
    await host.store_clean(await _change(host, document, stored.data, plan))
    await host.activate_configuration()
    return None
