"""Every command, option and abbreviation that 0.3.0 accepted has the same meaning today."""

import json
import subprocess
import sys
from functools import cache
from pathlib import Path

from cluster.cli.parser import find_command, parse
from cluster.cli.programs import commands_of
from cluster.errors import InvalidInput
from tests.releases.before import release_before


def text(value):
    """The release passed some values on as text that are now parsed."""
    if isinstance(value, list):
        return ",".join(value)
    return "0" if value == "off" else str(int(value) if isinstance(value, bool) else value)


def meaning(arguments, options):
    return [text(each) for each in arguments if each is not None], {key: text(each) for key, each in options.items()}


def meaning_today(commands, words):
    name, rest = find_command(commands, words)
    try:
        values = parse(commands[name], rest)
    except InvalidInput as error:
        return error.fields
    assert commands[name].supported and not values.pop("given", None), words
    return meaning([values.pop(each.name, None) for each in commands[name].positional], values)


def test_every_spelling_of_the_release_keeps_its_meaning():
    script, commands = Path(__file__).with_name("released_spellings.py"), cache(commands_of)
    with release_before("0.3.0") as checkout:
        spellings = json.loads(subprocess.check_output([sys.executable, script], cwd=checkout, timeout=240))
    assert len(spellings) > 10_000
    changed = [
        f"{program} {' '.join(words)}: {options} became {today}"
        for program, words, arguments, options in spellings
        if (today := meaning_today(commands(program), words)) != meaning(arguments, options)
    ]
    assert not changed, "\n".join(changed)
