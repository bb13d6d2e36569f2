"""Every URL of the site, with example parameters."""

from collections.abc import Iterator
from typing import Any

from django.urls import URLPattern, URLResolver, get_resolver

FILLED = {
    "name": "alpha", "action": "add", "upid": "UPID:alpha:1:1:1:x::root@pam:", "conflict_id": "0" * 16, "tab": "tasks",
    "form": "json", "kind": "text", "node": "alpha", "storage": "local",
}  # fmt: skip
# For whoever comes: what lets one in, what a browser asks for by itself, other nodes, who bring a proof, and what
# refuses strangers in its own way (tests/datacenter/test_metrics.py).
FOR_STRANGERS = {
    "session/sign-in", "session/second-step", "session/again", "session/openid", "session/openid/back",
    "session/renew-after-join", "session/language", "favicon.ico", "peer/history", "peer/events", "peer/standing",
    "live", "metrics",
}  # fmt: skip


def addresses(resolver: Any, start: str = "") -> Iterator[tuple[str, URLPattern]]:
    for each in resolver.url_patterns:
        text = start + str(each.pattern)
        if isinstance(each, URLResolver):
            yield from addresses(each, text)
        else:
            yield text, each


FOUND = dict(addresses(get_resolver("datacenter.urls")))
PAGES = [text for text in FOUND if not text.startswith("api2/")]


def filled(text: str) -> str:
    text = text.replace("<path:", "<str:")
    for name, value in FILLED.items():
        text = text.replace(f"<str:{name}>", value).replace("<int:vmid>", "100")
    assert "<" not in text, f"say in FILLED what stands in {text}"
    return f"/{text}"
