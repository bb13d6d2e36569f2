"""Live topics of the shell: the resource tree, a user's own tasks, and pages that reload their list on any change."""

from __future__ import annotations

from typing import Any

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.live.topics import Update, topic
from datacenter.machines import inventory
from datacenter.pages import own_tasks
from datacenter.shell import resources, tree


@topic("tree", interval_s=5.0)
async def resource_tree(update: Update) -> list[str]:
    """The list of branches, then the items of each. A branch is rendered again only when it has changed."""
    state, cluster, request = update.state, update.snapshot.cluster, update.request
    if update.metrics_only:
        return list(state["fragments"].values())
    may_look = await permitted(Call.of(request), AUDIT)
    is_first = update.before is None
    if is_first or state["store"] != cluster.store:
        state.update(guests=await inventory.configured(request.quire_user.username), store=cluster.store)
    reachable = (
        cluster.store,
        [(node.online, [(each.name, each.active) for each in node.storages]) for node in cluster.nodes],
    )
    if is_first or state["reachable"] != reachable:
        state.update(storages=await resources.storage_items(request) if may_look else [], reachable=reachable)

    nodes = tree.node_items(cluster) if may_look else []
    guests = resources.guest_items(state["guests"], cluster)
    branches = tree.branches(nodes, guests, state["storages"], tree.Choices.parse(update.argument))
    known = state.get("fragments", {})
    fragments: dict[Any, str] = {"": update.render("shell/_tree.html", branches=branches, may_look=may_look)}
    for branch in branches:
        fragments[branch] = known.get(branch) or update.render("shell/_tree_branch.html", branch=branch)
    state["fragments"] = fragments
    return list(fragments.values())


@topic("own-tasks", interval_s=0.25)
async def tasks_of_user(update: Update) -> list[str]:
    """The task bar for users without Sys.Audit, who do not receive the broadcast of all tasks."""
    tasks = own_tasks(update.snapshot, update.request.quire_user.username)
    if update.before is not None and tasks == update.state.get("tasks"):
        return []
    update.state["tasks"] = tasks
    return [update.render(template, tasks=tasks) for template in ("tasks/_list.html", "tasks/_running.html")]


@topic("refresh", interval_s=5.0)
async def refresh(update: Update) -> list[str]:
    """Makes a page request its `#shown` again, with its own filters."""
    return [] if update.metrics_only else [update.render("live/_refresh.html")]
