"""The current user's privileges, used to disable buttons that the API would refuse. Only the API enforces them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from datacenter.api import internal_call

ROOT = "root@pam"


@dataclass(frozen=True, slots=True)
class Privileges:
    user: str
    by_path: Mapping[str, Mapping[str, int]]  # ACL path → privilege → whether it propagates

    @classmethod
    async def of(cls, request: Any) -> Privileges:
        return cls(request.quire_user.username, await internal_call.ask(request, "GET", "/access/permissions"))

    @property
    def is_root(self) -> bool:
        return self.user == ROOT

    def holds(self, privilege: str, path: str = "/") -> bool:
        """Whether the privilege is granted on `path`, or propagates from its nearest listed ancestor."""
        segments = [segment for segment in path.split("/") if segment]
        for length in range(len(segments), -1, -1):
            granted = self.by_path.get("/" + "/".join(segments[:length]))
            if granted is not None:
                return privilege in granted and (length == len(segments) or bool(granted[privilege]))
        return False

    def holds_within(self, privilege: str, path: str = "/") -> bool:
        """Whether the user holds the privilege on `path` or on any of its descendants."""
        prefix = path.rstrip("/") + "/"
        return self.holds(privilege, path) or any(
            privilege in granted for each, granted in self.by_path.items() if each.startswith(prefix)
        )
