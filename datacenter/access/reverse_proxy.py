"""What a reverse proxy in front of this node changed, when a request of our own page looks like another site's.

A page is told from a foreign one by its address, as the browser names it in `Origin`, and the address that the request
asked for, as `Host` names it. A proxy that puts another `Host` in its place makes every page a foreign one: what is
missing is named. How to set one up is docs/tasks/reverse-proxies.md.
"""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

ORIGIN_CHARS_MAX = 200
HOST = _(
    "The page was opened at {page}, but the request arrived for {site}. Configure your reverse proxy to forward"
    " the original Host header, including the port."
)
SCHEME = _("The page was opened at {page}. This node requires HTTPS, also on a reverse proxy.")
UPGRADE = _("Live updates are unavailable. Configure your reverse proxy to forward the Upgrade and Connection headers.")


def site(request: Any) -> str:
    return f"{request.scheme}://{request.get_host()}"


def changed(request: Any, page: str | None = None) -> str:
    """A sentence; empty where page and request agree, or the request names no page."""
    page, own = page or request.headers.get("Origin") or "", site(request)
    if page in ("", own, "null"):
        return ""
    sentence = SCHEME if page == own.replace("https://", "http://", 1) else HOST
    return gettext(sentence).format(page=page[:ORIGIN_CHARS_MAX], site=own)
