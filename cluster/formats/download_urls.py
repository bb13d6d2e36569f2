"""Validates the URL of a download. Messages never quote it, because it may contain a password."""

from __future__ import annotations

import re
from urllib.parse import unquote, urlsplit

from cluster.errors import InvalidInput
from cluster.message import Message

_URL = re.compile(r"https?://[^/?#\s]\S*", re.IGNORECASE)


def url_fault(url: str) -> str:
    """Empty for a valid URL. A password that contains `/`, `?` or `#` appears as an invalid port."""
    try:
        parts = urlsplit(url)
        is_valid = bool(_URL.fullmatch(url)) and "@" not in unquote(parts.netloc) and parts.port != 0
    except ValueError:
        is_valid = False
    return "" if is_valid else Message("must be an http:// or https:// URL without a user name or password")


def check_url(url: str, field: str = "url") -> None:
    """Raises InvalidInput."""
    if fault := url_fault(url):
        raise InvalidInput(f"{field} {fault}.", fields={field: fault})
