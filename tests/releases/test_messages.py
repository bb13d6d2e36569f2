"""A node of the release before reads what today's nodes send, and the other way round."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from demo.visitor import ROOT
from tests.releases.before import release_before

# The type of each channel. Every node reads a log entry for as long as it is kept.
SENT = {
    "replicas": "cluster.replica.messages:AnyMessage",
    "log": "cluster.replica.operations:AnyBody",
    "status": "cluster.node.status.messages:AnyMessage",
    "asked": "cluster.node.store.catch_up:Wanted",
    "history": "cluster.node.store.catch_up:History",
}
# Messages that the previous release does not know, by channel. docs/internals/compatibility.md has the rules.
NEW: dict[str, set[str]] = {}


def shapes(checkout: Path, names: Sequence[str]) -> list[Any]:
    command = [sys.executable, str(ROOT / "tests/releases/shapes.py"), *names]
    ran = subprocess.run(command, cwd=checkout, capture_output=True, text=True, timeout=60)
    assert ran.returncode == 0, ran.stderr
    found: list[Any] = json.loads(ran.stdout)
    return found


@pytest.fixture(scope="module")
def both() -> dict[str, tuple[Any, Any]]:
    with release_before() as before:
        now = shapes(ROOT, list(SENT.values()))
        then = shapes(before, list(SENT.values()))
    return dict(zip(SENT, zip(now, then, strict=True), strict=True))


def differences(now: Any, then: Any, at: str) -> Iterator[str]:
    """What one of the two could not read of the other's."""
    if isinstance(now, dict) and isinstance(then, dict) and now.keys() == then.keys():
        if "fields" in now:
            yield from in_fields(now, then, f"{at}{now['tag'] or ''}")
        elif "one of" in now:
            yield from in_choices(now["one of"], then["one of"], at)
        else:
            for part in now:
                yield from differences(now[part], then[part], at)
    elif isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        for one, other in zip(now, then, strict=True):
            yield from differences(one, other, at)
    elif now != then:
        yield f"{at}: {then} became {now}"


def in_fields(now: Any, then: Any, at: str) -> Iterator[str]:
    if (now["tag"], now["in order"]) != (then["tag"], then["in order"]):
        yield f"{at}: its name or way of writing is another"
    fields, before = ({name: (kind, must) for name, kind, must in one["fields"]} for one in (now, then))
    if now["in order"] and list(fields)[: len(before)] != list(before):
        yield f"{at}: fields are only added at the end"
    for name, (kind, _) in before.items():
        if name in fields:
            yield from differences(fields[name][0], kind, f"{at}.{name}")
        elif before[name][1]:
            yield f"{at}.{name} is missed by the release before"
    yield from (f"{at}.{name} is new and has no default" for name in fields.keys() - before.keys() if fields[name][1])


def in_choices(now: list[Any], then: list[Any], at: str) -> Iterator[str]:
    named = {one["tag"]: one for one in now if isinstance(one, dict) and one.get("tag")}
    before = {one["tag"]: one for one in then if isinstance(one, dict) and one.get("tag")}
    if not named and not before:
        yield from differences(now, then, at)
    for tag in before.keys() - named.keys():
        yield f"{at}: {tag} is not understood any more"
    for tag in before.keys() & named.keys():
        yield from differences(named[tag], before[tag], at)


@pytest.mark.parametrize("sent", SENT)
def test_what_both_releases_know_they_read_of_each_other(sent: str, both: dict[str, tuple[Any, Any]]) -> None:
    assert list(differences(*both[sent], "")) == []


def test_what_is_new_is_known_to_be_new(both: dict[str, tuple[Any, Any]]) -> None:
    def tags(kind: Any) -> set[str]:
        return {one["tag"] for one in kind.get("one of", [])}

    new = {sent: tags(now) - tags(then) for sent, (now, then) in both.items()}
    assert {sent: found for sent, found in new.items() if found} == NEW


def test_a_change_that_the_release_before_could_not_read_is_found(both: dict[str, tuple[Any, Any]]) -> None:
    now, then = both["log"]
    changed = json.loads(json.dumps(now))
    command = next(one for one in changed["one of"] if one["tag"] == "Command")
    command["fields"].insert(1, ["color", "StrType()", True])
    assert sorted(differences(changed, then, "")) == [
        "Command.color is new and has no default", "Command: fields are only added at the end"
    ]  # fmt: skip
