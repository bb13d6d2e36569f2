"""The `bwlimit` of the storages and of the datacenter, and who may exceed it. Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Literal

from cluster.formats.key_values import before_comment, read_key_values
from cluster.storage import definition

Operation = Literal["migration", "move", "clone", "restore"]
_LIMIT = re.compile(r"(?:([a-z]+)\s*=\s*)?([0-9]{1,12}(?:\.[0-9]*)?)")


@dataclass(frozen=True, slots=True)
class BandwidthLimits:
    """`read` returns a file of the store. `may` takes a user, a path and a privilege."""

    read: Callable[[str], bytes | None]
    may: Callable[[str, str, str], bool]

    def kib_s(self, operation: Operation, storages: Iterable[str], requested: int | None = None, user: str = "") -> int:
        """The lowest limit of `storages`, where the datacenter's applies to each that has none; 0 for no limit.

        A `requested` limit can always be lower. It replaces only the limits that `user` is allowed to edit."""

        def overrides(path: str, privilege: str) -> bool:
            return requested is not None and self.may(user, path, privilege)

        defined = {each.name: each.properties for each in definition.storages(self.read(definition.PATH) or b"")}
        names = set(storages)
        binding = (name for name in names if not overrides(f"/storage/{name}", "Datastore.Allocate"))
        limits = [_limit(defined.get(name, {}).get("bwlimit", ""), operation) for name in binding]
        if (None in limits or not names) and not overrides("/", "Sys.Modify"):
            options = read_key_values(self.read("datacenter.cfg") or b"").values
            limits.append(_limit(options.get("bwlimit", ""), operation))
        return min(filter(None, (requested, *limits)), default=0)


def _limit(text: str, operation: Operation) -> int | None:
    """A number without a key is the default."""
    parts = (_LIMIT.fullmatch(part.strip()) for part in before_comment(text).lower().split(","))
    limits = {part[1] or "default": math.ceil(float(part[2])) for part in parts if part}
    return limits.get(operation, limits.get("default"))
