"""The manual matches the product: its links resolve, its commands parse, and its options exist."""

from __future__ import annotations

import argparse
import importlib
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.cli.parser import find_command, parse
from cluster.cli.programs import PROGRAMS, commands_of
from tests.manual.pages import blocks

ROOT = Path(__file__).resolve().parent.parent
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md", *sorted((ROOT / "docs").rglob("*.md"))]
README_LINES_MAX = 100
LINK = re.compile(r"\]\((?!https?://)([^)#\s]+)")
OPTION = re.compile(r"^\| `--([\w-]+)`(?:, `--no-[\w-]+`)?( ●)? \| `(QUIRE_\w+)` \|", re.MULTILINE)


def name_of(page: Path) -> str:
    return page.relative_to(ROOT).as_posix()


def commands(page: Path) -> Iterator[list[str]]:
    """The words of each command, without its comment or redirection."""
    for block in blocks(page):
        yield from (shlex.split(line.partition(" > ")[0], comments=True) for line in block.commands())


def options_of(command: str) -> set[str]:
    parser = argparse.ArgumentParser(add_help=False)
    importlib.import_module(f"datacenter.management.commands.{command}").Command().add_arguments(parser)
    return {
        option.removeprefix("--")
        for action in parser._actions
        for option in action.option_strings
        if not option.startswith("--no-")
    }


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_what_a_page_points_to_is_there(page: Path) -> None:
    found = LINK.findall(page.read_text(encoding="utf-8"))
    assert [target for target in found if not (page.parent / target).exists()] == []


def test_the_readme_stays_short() -> None:
    assert len((ROOT / "README.md").read_text(encoding="utf-8").splitlines()) <= README_LINES_MAX


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_every_command_of_a_page_can_be_typed(page: Path) -> None:
    for words in commands(page):
        program, *rest = words
        if program in PROGRAMS:
            known = commands_of(program)
            name, rest = find_command(known, rest if known.program else words)
            values = parse(known[name], rest)
            further = known[name].options_for(values["path"]) if known[name].options_for else ()
            assert dict(values.get("given", ())).keys() <= {each.name for each in further}, words
        elif rest[:1] == ["manage.py"]:
            given = {word.partition("=")[0].removeprefix("--") for word in rest[2:] if word.startswith("--")}
            assert given <= options_of(rest[1])
        elif program.startswith("script/"):
            source = "demo/command.py" if program == "script/demo" else program
            text = (ROOT / source).read_text(encoding="utf-8")
            assert [word for word in rest if word.startswith("--") and word not in text] == []


def test_the_page_of_options_names_each_of_them() -> None:
    rows = OPTION.findall((ROOT / "docs/reference/node-options.md").read_text(encoding="utf-8"))
    assert {name for name, _, _ in rows} == options_of("runnode")
    assert {name for name, both, _ in rows if both} == options_of("runweb")
    assert [name for name, _, variable in rows if variable != "QUIRE_" + name.upper().replace("-", "_")] == []
