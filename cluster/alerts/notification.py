"""Groups the alerts that are due together into one notification for each kind. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from cluster.alerts.condition import Condition
from cluster.alerts.conditions import KINDS
from cluster.alerts.dispatch import Send
from cluster.message import Message, joined, with_guest_name

LINES_MAX = 20


@dataclass(frozen=True, slots=True)
class Notification:
    """Alerts of one kind that are all raised or all resolved."""

    sends: tuple[Send, ...]

    @property
    def word(self) -> str:
        return self.sends[0].word

    @property
    def first(self) -> Condition:
        return self.sends[0].condition

    @property
    def title(self) -> str:
        words = KINDS.get(self.first.kind, self.first.kind)
        return words if self.word == "raised" else Message("Resolved: {kind}", kind=words)

    def text(self, guest_name: Callable[[Condition], str]) -> str:
        lines = [
            with_guest_name(each.sentence, each.guest or each.example, guest_name(each))
            + (f" ({each.detail})" if each.detail else "")
            for each in (send.condition for send in self.sends[:LINES_MAX])
        ]
        more = len(self.sends) - len(lines)
        return "\n".join([*lines, f"And {more} more."] if more else lines)

    @property
    def summary(self) -> str:
        """For the activity log."""
        more, first = len(self.sends) - 1, self.first.sentence
        first = first if self.word == "raised" else Message("Resolved: {kind}", kind=first)
        return joined([first, Message("And {count} more.", count=more) if more else ""])


def grouped(due: Iterable[Send]) -> list[Notification]:
    found: dict[tuple[str, str], list[Send]] = defaultdict(list)
    for send in due:
        found[send.word, send.condition.kind].append(send)
    return [Notification(tuple(sends)) for sends in found.values()]


def shortened(text: str, link: str, bytes_max: int) -> bytes:
    """As many whole lines as fit, and a link to the rest."""
    whole = text.encode()
    if len(whole) <= bytes_max:
        return whole
    more = (f"\nMore: {link}" if link else "\n…").encode()
    kept = whole[: bytes_max - len(more)]
    lines = kept.rpartition(b"\n")[0] or kept.decode(errors="ignore").encode()
    return lines + more
