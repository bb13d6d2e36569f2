"""An alert condition. `conditions.py` detects them."""

from __future__ import annotations

import re

import msgspec

from cluster.events import task_text

_OF_GUEST = re.compile(
    r"(?:guest-stray/[^/]+/|guest-[a-z]+/|ha-failed/[a-z]+:|(?:replication|snapshot)-failed/)([0-9]{1,9})(?:[/-].*)?"
)


class Condition(msgspec.Struct, array_like=True, frozen=True):
    """`key` identifies the same problem on every node. `once`: no notification follows when it is resolved.

    Every auditor can read `sentence`, so it calls a guest `guest_label(vmid, "")`. `detail` is only for notifications.
    `example` is the guest that the sentence of an alert about several guests mentions."""

    key: str
    kind: str
    node: str
    sentence: str
    once: bool = False
    detail: str = ""
    example: int = 0

    @property
    def guest(self) -> int:
        """0 unless it is about one guest. It is read from the key, which is all that a restarted node may know."""
        if self.kind == "task-failed":
            task = task_text.from_upid(self.key.partition("/")[2])
            return task_text.guest_id(task) if task else 0
        found = _OF_GUEST.fullmatch(self.key)
        return int(found[1]) if found else 0
