"""The live topic that names the guests in the task bar, whose rows are rendered once for all users."""

from __future__ import annotations

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.live.topics import Update, topic
from datacenter.pages import own_tasks
from datacenter.tasks.names import named
from datacenter.templatetags.quire import mark


@topic("task-names", interval_s=5.0)
async def task_names(update: Update) -> list[str]:
    snapshot, user = update.snapshot, update.request.quire_user.username
    known = [(task.upid, task.guest_name) for task in snapshot.tasks]
    if known == update.state.get("known", []):
        return []
    tasks = snapshot.tasks if await permitted(Call.of(update.request), AUDIT) else own_tasks(snapshot, user)
    names = {mark(task.upid): task.guest_name for task in await named(tasks, user) if task.guest_name}
    update.state["known"] = known
    return [update.render("tasks/_names.html", names=names)] if names else []
