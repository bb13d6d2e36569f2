"""Checks histories of appends, which need no search: each appends a unique line, so the file shows their order.

An `append` has its line as `value`, and a `read` has the file's content. Every history ends with a `read`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from tests.history.call import Call

APPEND = "append"


def paths_of(calls: Sequence[Call]) -> set[str]:
    return {call.path for call in calls if call.kind == APPEND}


def findings(calls: Sequence[Call]) -> list[str]:
    """One sentence for each violation in the files that were appended to."""
    return [found for path in sorted(paths_of(calls)) for found in _check([one for one in calls if one.path == path])]


def _check(calls: Sequence[Call]) -> Iterator[str]:
    appends = {call.value: call for call in calls if call.kind == APPEND}
    reads = sorted((call for call in calls if call.kind == "read" and call.outcome == "OK"), key=lambda c: c.invoked_s)
    if not reads or any(call.outcome == "OK" and call.returned_s > reads[-1].invoked_s for call in appends.values()):
        yield f"unverified: {calls[0].path} was not read after its last append"
        return
    final = reads[-1].value or ""
    for read in reads:
        if not final.startswith(read.value or ""):
            yield f"diverged: the content that {read.process} read at {read.invoked_s:.4f} is not a prefix of the last"
        yield from _check_read(read, appends)


def _check_read(read: Call, appends: dict[str | None, Call]) -> Iterator[str]:
    counts = Counter((read.value or "").splitlines())
    for call in appends.values():
        if call.outcome == "OK" and call.returned_s < read.invoked_s and call.value not in counts:
            yield f"lost: {call}"
    latest_s = 0.0
    for line, count in counts.items():
        call = appends.get(line)
        if call is None or call.invoked_s > read.returned_s:
            yield f"never written: {line!r}"
            continue
        if count > 1:
            yield f"duplicated: {call}"
        if call.outcome not in ("OK", "UNKNOWN"):
            yield f"applied despite its error: {call}"
        if call.returned_s < latest_s:
            yield f"out of order: {call}"
        latest_s = max(latest_s, call.invoked_s)
