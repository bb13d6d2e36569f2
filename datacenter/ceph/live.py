"""The live topic of the Ceph pages. Its argument is TAB/STORAGE."""

from __future__ import annotations

from datacenter.api.permission import AUDIT
from datacenter.live.render import CEPH
from datacenter.live.topics import Update, topic


@topic("ceph", permission=AUDIT, subject=CEPH)
async def ceph(update: Update) -> list[str]:
    # Every page's socket imports this module, but only a Ceph page needs these.
    from datacenter.ceph import tabs
    from datacenter.ceph.state import State

    tab, _, storage = update.argument.partition("/")
    state = await State.load(update.request, update.snapshot.cluster, storage)
    parts = await tabs.fragments(update.request, state, tab)
    if tab == "overview":
        parts["sample"] = dict(state.summary["rates"] or {})
    # Most updates leave the OSDs unchanged, and hundreds of them are slow to render.
    previous = update.state if update.before else {}
    changed = {name: part for name, part in parts.items() if previous.get(name) != part}
    update.state.update(parts)
    return [update.render(f"ceph/_{name}.html", part=part) for name, part in changed.items()]
