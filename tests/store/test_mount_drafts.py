"""A draft's merge, compared with applying the same writes one by one."""

from __future__ import annotations

import errno
import random
from collections import Counter

from cluster.store.mount.drafts import Draft
from cluster.store.mount.results import Failure


def edit(chance: random.Random, draft: Draft, content: bytes, letter: bytes) -> bytes:
    """Apply one random change to the draft, and return `content` with the same change."""
    kind, at, data = chance.randrange(5), chance.randrange(16), letter * chance.randint(1, 3)
    if kind == 0:
        draft.append(data)
        return content + data
    if kind == 1:
        draft.truncate(at)
        return content[:at].ljust(at, b"\0")
    draft.write(at, data)
    return content[:at].ljust(at, b"\0") + data + content[at + len(data) :]


def test_a_merge_keeps_both_changes_or_fails() -> None:
    chance, results = random.Random(1), Counter[int]()
    for _ in range(5000):
        base = b"o" * chance.randrange(12)
        theirs = expected = edit(chance, Draft(), base, b"T")
        draft = Draft(base)
        for _ in range(chance.randint(1, 3)):
            later = chance.choice([draft, Draft(bytes(draft.content))])
            expected = edit(chance, later, expected, b"m")
            if later is not draft:
                draft.extend(later)
        try:
            merged = draft.merged(theirs)
        except Failure as failure:
            results[failure.errno] += 1
        else:
            results[0] += 1
            assert merged == expected
            assert draft.replaces or merged.count(b"T") == theirs.count(b"T")
    assert results.keys() == {0, errno.ESTALE} and results[0] > 2000
