"""Live topics of a node's pages. Their argument begins with the node's name."""

from __future__ import annotations

import contextlib

from cluster.errors import Forbidden, QuireError
from cluster.model import NodeState
from datacenter.api import internal_call
from datacenter.api.call import Call
from datacenter.api.guests.migration import PLACEMENT
from datacenter.api.permission import permitted
from datacenter.live.topics import Update, topic
from datacenter.nodes import actions, sections, views


@topic("node-head", interval_s=30.0)
async def head(update: Update) -> list[str]:
    node = await _permitted_node(update)
    context = await views.head_context(update.request, update.snapshot.cluster, node.name)
    return [update.render("nodes/_head.html", **context)]


@topic("node-summary", interval_s=1.0)
async def summary(update: Update) -> list[str]:
    node = await _permitted_node(update)
    # A node that has just come online reports its capacity with its first sample.
    if not update.metrics_only or (node.online and not update.state["guests"]["allocated"]["cpu"].physical):
        update.state["guests"] = await views.guest_counts(update.request, update.snapshot.cluster, node.name)
    templates = ("nodes/_tiles.html", "nodes/_details.html", "nodes/_capacity.html")
    return [update.render(template, node=node, guests=update.state["guests"]) for template in templates]


@topic("node-balancing", interval_s=5.0)
async def balancing(update: Update) -> list[str]:
    """The node's proposal to relieve its memory. It comes from the node itself, so it has a topic of its own."""
    node, proposal = await _permitted_node(update), None
    if node.online and len(update.snapshot.cluster.nodes) > 1:
        with contextlib.suppress(QuireError):  # also without VM.Audit on /vms
            proposal = (await internal_call.ask(update.request, "GET", PLACEMENT, {"node": node.name}))["advice"]
    return [update.render("nodes/_balancing.html", node=node, proposal=proposal)]


@topic("node-section", interval_s=3.0)
async def section(update: Update) -> list[str]:
    """The argument is NODE/SECTION."""
    node, found = await _permitted_node(update), sections.named(update.argument.partition("/")[2])
    if found is None:
        return []
    return [update.render("nodes/_section.html", node=node, **await views.section_context(update.request, found, node))]


async def _permitted_node(update: Update) -> NodeState:
    node = actions.find_node(update.snapshot.cluster, update.argument.partition("/")[0])
    if not await permitted(Call.of(update.request), actions.NODE_AUDIT.at({"name": node.name})):
        raise Forbidden(f"Permission check failed (/nodes/{node.name}, Sys.Audit)")
    return node
