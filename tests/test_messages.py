"""Rules for `Message` in the source: its templates can be extracted, and no encoder refuses it."""

from __future__ import annotations

import ast
import string
from collections.abc import Iterator
from functools import cache

from cluster.message import Message, clipped, headline, joined
from tests.sources import ROOT, below, name_of, nodes, parsed

# These encode only paths, user names, numbers and bytes, and their output is hashed or read by other releases.
WITHOUT_MESSAGES = {
    "cluster/node/backup/downloads/layout.py",
    "cluster/replica/operations.py",
    "cluster/storage/restic_records.py",
    "cluster/store/mark.py",
    "cluster/store/records.py",
    "cluster/store/schema.py",
    "cluster/store_files/guest_rights.py",
    "datacenter/api/backup/backup_content.py",
}
ENCODERS = {f"msgspec.{form}.{name}" for form in ("json", "msgpack") for name in ("encode", "Encoder")}


@cache
def named_calls() -> list[tuple[str, str, ast.Call]]:
    paths = [*below("cluster"), *below("datacenter")]
    return [(ast.unparse(call.func), name_of(path), call) for path in paths for call in nodes(path, ast.Call)]


def calls(*names: str) -> Iterator[tuple[str, ast.Call]]:
    return ((path, call) for name, path, call in named_calls() if name in names)


def messages() -> Iterator[tuple[str, ast.Call]]:
    """`joined` builds its own template, and some protocols have a struct of the same name."""
    for path, call in calls("Message"):
        if any(getattr(node, "module", "") == "cluster.message" for node in parsed(ROOT / path).body):
            yield f"{path}:{call.lineno}", call


def test_every_template_is_a_literal() -> None:
    found = list(messages())
    assert len(found) > 500
    assert [place for place, call in found if len(call.args) != 1 or not isinstance(call.args[0], ast.Constant)] == []


def test_placeholders_are_plain_names_that_match_the_keywords() -> None:
    wrong = []
    for place, call in messages():
        fields = [field[1:] for field in string.Formatter().parse(call.args[0].value) if field[1] is not None]
        names, keywords = {name for name, _, _ in fields}, {keyword.arg for keyword in call.keywords}
        is_plain = all(name.isidentifier() and not spec and not conversion for name, spec, conversion in fields)
        if not is_plain or not (keywords - {None} <= names if None in keywords else keywords == names):
            wrong.append(place)
    assert wrong == []


def test_every_encoder_that_can_meet_a_message_accepts_it() -> None:
    bare = {
        path
        for path, call in calls(*ENCODERS, "msgspec.to_builtins")
        if not any(each.arg == "enc_hook" or "Message" in ast.unparse(each.value) for each in call.keywords)
    }
    assert bare <= WITHOUT_MESSAGES


def test_a_headline_and_a_clipped_text_keep_their_templates() -> None:
    short = headline(joined([Message("First."), Message("{name} is offline.", name="a.")]))
    assert short == "First. a. is offline"
    assert short.params["_1"].template == "{name} is offline"
    assert clipped(short, len(short)) is short
    assert clipped(short, 5) == "First"
