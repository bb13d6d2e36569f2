"""The cluster's tag style, and the tags that the picker offers."""

from __future__ import annotations

from collections import Counter
from typing import Any

from django.utils.translation import gettext

from cluster.guests.tags import TagStyle
from datacenter.api import internal_call
from datacenter.api.call import Call
from datacenter.api.config.options import allowed_tags, tag_access
from datacenter.machines import inventory

OFFERED_MAX = 2000


async def load_style(request: Any) -> TagStyle:
    return _style(await internal_call.ask(request, "GET", "/cluster/options"))


async def offer(request: Any) -> dict[str, Any]:
    """The tags of the user's guests, the most used first, and then those that the datacenter options name.
    Tags that the user may not set are omitted."""
    call = Call.of(request)
    access = await tag_access(call)
    style, guests = access.style, await inventory.configured(request.quire_user.username)
    used = Counter(tag for guest in guests for tag in guest.tags)
    tags = await allowed_tags(call, access, used, [name for name, *_colors in style.colors])
    tags.sort(key=lambda tag: -used[tag])
    return {"label": gettext("Suggestions"), "tags": tags[:OFFERED_MAX], "case_sensitive": style.case_sensitive}


def _style(options: dict[str, Any]) -> TagStyle:
    value = options.get("tag-style")
    return TagStyle.of(value if isinstance(value, dict) else {})
