"""Replaces the resource IDs in consequences with the names that the user may see."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from cluster.availability.resources import guest_of
from cluster.control.preview_requests import Consequence
from cluster.events.task_text import guest_label
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.guests.config.files import GuestFiles


@dataclass(frozen=True)
class Subjects:
    files: GuestFiles
    rights: Rights

    def label(self, user: str, sid: str) -> str:
        """Empty for a hidden guest."""
        guest_id = guest_of(sid)
        if (kind := self.files.kind(guest_id)) and self.rights.may(user, f"/vms/{guest_id}", "VM.Audit"):
            return guest_label(guest_id, self.files.settings(guest_id).get(kind.name_key, ""))
        return ""

    def named(self, user: str, consequences: Iterable[Consequence]) -> list[Consequence]:
        """Hidden guests are only counted."""
        found, hidden = list[Consequence](), set[str]()
        for each in consequences:
            if not (sid := each.get("subject")):
                found.append(each)
            elif label := self.label(user, sid):
                found.append({**each, "subject": label})
            else:
                hidden.add(sid)
        if hidden:
            text = Message("Affected guests that you may not view: {count}.", count=len(hidden))
            found.append({"level": "warning", "text": text})
        return found
