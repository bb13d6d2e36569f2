"""Who calls an endpoint, and from where."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from datacenter.access.reverse_proxy import site


@dataclass(frozen=True, slots=True)
class Call:
    """`user` is empty where nobody is signed in; `address` is the client's, `origin` the site it
    asked: https://host:port. `in_browser` tells a browser's session from a program. `local_address` is the
    address of this node that the client is connected to."""

    user: str
    address: str
    origin: str = ""
    in_browser: bool = False
    local_address: str = ""

    @classmethod
    def of(cls, request: Any) -> Call:
        signed_in = request.quire_user
        user, in_browser = (signed_in.username, signed_in.in_browser) if signed_in else ("", False)
        address, local_address = (request.META.get(key) or "" for key in ("REMOTE_ADDR", "SERVER_NAME"))
        return cls(user, address, site(request), in_browser, local_address)
