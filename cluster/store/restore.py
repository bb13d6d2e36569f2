"""Plans the restore of a path or subtree to an earlier revision, as one ordinary command.

Every write and removal is conditional on the current content, so a concurrent change is never undone unnoticed.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.replica.operations import Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import AnyOperation
from cluster.store.history import History, PathState, is_within

BYTES_MAX = 3 << 20  # of one change


def plan(history: History, index: int, path: str, is_excluded: Callable[[str], bool]) -> list[AnyOperation]:
    """The operations that restore `path` to its state after `index`. Raises NotHeld, or InvalidInput if they exceed the
    size limit."""
    affected = sorted(each for each in history.changed_since(index) | {path} if each and is_within(each, path))
    then: dict[str, PathState] = {}
    now: dict[str, PathState] = {}
    for each in affected:
        if not is_excluded(each):
            old, new = history.at(each, index), history.current(each)
            if old != new:
                then[each], now[each] = old, new
    excluded = [each for each in affected if is_excluded(each) and history.current(each).kind != "absent"]
    operations = [*_removals(then, now, excluded), *_additions(then)]
    if sum(len(each.data) for each in operations if isinstance(each, Write)) > BYTES_MAX:
        raise InvalidInput(
            Message(
                "The restore would change more than {size} MiB. Restore one directory at a time.", size=BYTES_MAX >> 20
            )
        )
    touched = {each.path for each in operations if isinstance(each, Write | Remove)}
    return [*(_expect(each, now[each]) for each in sorted(touched)), *operations]


def _expect(path: str, now: PathState) -> AnyOperation:
    return Expect(path, digest_of(now.data) if now.data is not None else "")


def _removals(then: dict[str, PathState], now: dict[str, PathState], excluded: list[str]) -> list[AnyOperation]:
    """Deepest first. A directory that contains an excluded entry is retained."""
    obsolete = [each for each, old in then.items() if now[each].kind != "absent" and old.kind != now[each].kind]
    return [
        Remove(each)
        for each in sorted(obsolete, key=lambda path: (-path.count("/"), path))
        if not any(is_within(path, each) for path in excluded)
    ]


def _additions(then: dict[str, PathState]) -> list[AnyOperation]:
    operations: list[AnyOperation] = []
    for each, old in sorted(then.items()):
        if old.kind == "dir":
            operations.append(Mkdir(each, parents=True))
        elif old.data is not None:
            if "/" in each:
                operations.append(Mkdir(each.rsplit("/", 1)[0], parents=True))
            operations.append(Write(each, old.data))
    return operations
