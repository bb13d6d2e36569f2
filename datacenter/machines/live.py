"""The live topics of guests: `guests` and `guests/NODE` for lists, `guest/ID` for one guest's page."""

from __future__ import annotations

import time

from datacenter.live.topics import Update, topic
from datacenter.machines import guest_page, inventory, table
from datacenter.machines.feed import Feed

RELOAD_S = 5.0  # IP addresses change without a change in the store


@topic("guests", interval_s=1.0)
async def guests(update: Update) -> list[str]:
    """Starts, stops and usage come with the cluster's state: only a change in the store needs the daemon."""
    state, snapshot, before = update.state, update.snapshot, update.before
    if before is None:
        state["feed"] = Feed(pushed=True)
    is_current = before is not None and (before.source, before.cluster.store) == (
        snapshot.source,
        snapshot.cluster.store,
    )
    if not is_current or (update.metrics_only and time.monotonic() - state["loaded_s"] > RELOAD_S):
        state["configured"] = await inventory.shared(update.request.quire_user.username, snapshot, update.argument)
        state["loaded_s"] = time.monotonic()
    return list(state["feed"].fragments(inventory.with_usage(state["configured"], snapshot.cluster)))


@topic("guest-hosts", permission=table.HOSTS_PERMISSION, interval_s=5.0)
async def hosts(update: Update) -> list[str]:
    return [update.render("machines/_hosts.html")]


@topic("guest")
async def guest(update: Update) -> list[str]:
    if not (update.argument.isascii() and update.argument.isdecimal() and len(update.argument) < 10):
        return []
    context = await guest_page.overview(update.request, int(update.argument), update.snapshot)
    templates = ("machines/_heading.html", "machines/_banners.html", "machines/_tiles.html")
    return [update.render(template, **context) for template in templates]
