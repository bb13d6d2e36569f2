"""The guests in the tree."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.machines import listed
from datacenter.pages import fragment, load_picture
from datacenter.session.page import page
from datacenter.sheets.forms import mark_of


@require_GET
@page
async def tree(request: Any) -> HttpResponse:
    """The machines of each node, pool and tag, for their places in the tree; nothing when the tree has them already."""
    rows = await listed.machines(request)
    cluster, may_look = (await load_picture()).cluster, await permitted(Call.of(request), AUDIT)
    places = {node.name: [each for each in rows if each["node"] == node.name] for node in cluster.nodes}
    mark = mark_of([places, may_look])
    if request.GET.get("mark") == mark:
        return HttpResponse(status=204)
    folders: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for row in rows:
        for folder in [(_("Pool"), row["pool"]), *((_("Tag"), tag) for tag in row["tags"])]:
            if folder[1]:
                folders.setdefault(folder, []).append(row)
    places = places if may_look else {"": rows}
    return fragment(request, "machines/_tree.html", places=places, folders=sorted(folders.items()), mark=mark)
