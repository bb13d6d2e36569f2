"""Live topics of the shell: the resource tree, a user's own tasks, and pages that reload their list on any change."""

from __future__ import annotations

from dataclasses import asdict

from django.template.loader import render_to_string

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.live.topics import Update, topic
from datacenter.machines import inventory
from datacenter.pages import own_tasks
from datacenter.shell import resources, tags, tree


@topic("tree", interval_s=5.0)
async def resource_tree(update: Update) -> list[str]:
    """The list of branches, then the items of each. Only what has changed is rendered again."""
    state, cluster, request = update.state, update.snapshot.cluster, update.request
    if update.metrics_only:
        return list(state["fragments"])
    may_look = await permitted(Call.of(request), AUDIT)
    is_first = update.before is None
    if is_first or state["store"] != cluster.store:
        state["guests"] = await inventory.shared(request.quire_user.username, update.snapshot)
        state.update(tag_style=await tags.load_style(request), store=cluster.store)
    reachable = (
        cluster.store,
        [(node.online, [(each.name, each.active) for each in node.storages]) for node in cluster.nodes],
    )
    if is_first or state["reachable"] != reachable:
        state.update(storages=await resources.storage_items(request) if may_look else [], reachable=reachable)

    nodes = tree.node_items(cluster) if may_look else []
    guests = resources.guest_items(inventory.with_usage(state["guests"], cluster))
    style = state["tag_style"]
    branches = tree.branches(nodes, guests, state["storages"], tree.Choices.parse(update.argument), style)
    known: dict[object, str] = state.get("rendered", {})
    rendered: dict[object, str] = {}

    def cached(key: object, template: str, **context: object) -> str:
        rendered[key] = known.get(key) or render_to_string(template, {"pushed": True, **context})
        return rendered[key]

    outline = tuple((each.key, each.node, each.is_open, each.count) for each in branches)
    root = (outline, style.shape, may_look, cluster.in_cluster, cluster.name)
    fragments = [
        cached(style, "shell/_tag_style.html", tag_style=asdict(style)),
        cached(root, "shell/_tree.html", branches=branches, may_look=may_look, cluster=cluster, tag_shape=style.shape),
    ]
    for branch in branches:
        rows = tuple(
            cached((branch.key, each), "shell/_tree_item.html", branch=branch, item=each) for each in branch.shown
        )
        fragments.append(
            cached((branch.key, rows, branch.omitted), "shell/_tree_branch.html", branch=branch, rows=rows)
        )
    state.update(rendered=rendered, fragments=fragments)
    return fragments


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
