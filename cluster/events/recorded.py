"""A recorded event. `observe.py` creates it, and the recorder adds its number and time.

An event does not name its node: the receiver knows which node it fetched the event from.
"""

from __future__ import annotations

import msgspec

KINDS = ("membership", "quorum", "link", "store", "lock", "config", "task", "node", "alert")
SENTENCE_CHARACTERS_MAX = 400
NAME_CHARACTERS_MAX = 254
PATHS_SHOWN = 4


class Recorded(msgspec.Struct, frozen=True, omit_defaults=True):
    """`number` counts a node's events across restarts; `life` identifies one run of its daemon, within which `mono_s`
    orders events. `about` is a node, lock, path or task. `sees` is the node's membership after the event, and `quorate`
    its quorum. `count` is the number of similar events merged into this one."""

    kind: str
    code: str
    about: str = ""
    sentence: str = ""
    link: int | None = None
    user: str = ""
    door: str = ""
    by: str = ""
    revision: str = ""
    sees: tuple[str, ...] | None = None
    quorate: bool | None = None
    ends_s: float | None = None
    count: int = 1
    number: int = 0
    life: str = ""
    time_s: float = 0.0
    mono_s: float = 0.0
    severity: str = ""  # info, warning or error; by default `activity.py` derives it from the code
    vmid: int = 0  # the guest that the event is about
    guest_name: str = ""  # at the time; only for users with VM.Audit on the guest
    target: str = ""  # of a task
    cause: str = ""  # of a task


def is_sound(event: Recorded) -> bool:
    """Whether an event from a file or another node is within the limits."""
    names = (event.kind, event.code, event.user, event.door, event.by, event.revision, event.life)
    return (
        event.kind in KINDS
        and max(map(len, names)) <= NAME_CHARACTERS_MAX
        and max(map(len, (event.severity, event.guest_name, event.target, event.cause))) <= NAME_CHARACTERS_MAX
        and max(len(event.about), len(event.sentence)) <= 2 * SENTENCE_CHARACTERS_MAX
        and len(event.sees or ()) <= 256
        and 0 <= event.time_s < 1e11
    )
