"""The commands and options in Proxmox VE's manual: each one works, or the reference lists it."""

import json
import re
from functools import cache

from cluster.cli.option_help import describe
from cluster.cli.parser import find_command, parse
from cluster.cli.programs import commands_of
from cluster.errors import InvalidInput
from cluster.storage.settings import SETTINGS
from tests.peers import CHECKOUT, peer_data

COMMANDS = json.loads(peer_data("api/commands.json").read_text())
# These prefixes keep the meaning that they had in 0.3.0, as `pvecm api` does.
RELEASED = {"s": "socket", "o": "output-format", "h": "help", "share": "share"}
REFERENCE = (CHECKOUT / "docs/reference/command-line.md").read_text()
Pair = tuple[str, str]
commands_of = cache(commands_of)


def resolve(name):
    """The command, and the words of the name that are arguments in Quire."""
    program, *words = name.split()
    found, rest = find_command(commands_of(program), words or [program])
    return commands_of(program).get(found), rest


def options(name):
    return [each.replace("[n]", "0") for each in COMMANDS[name].get("options", ())]


def usable(name):
    command = resolve(name)[0]
    return {each.name: each for each in command.options if not describe(command, each).startswith("Not supported")}


def refused():
    """Pairs of a command and one of its options, or "" for the command itself."""
    commands = {(name, "") for name in COMMANDS if not resolve(name)[0].supported}
    return commands | {(name, option) for name in COMMANDS for option in options(name) - usable(name).keys()}


def documented(heading: str) -> set[Pair]:
    section = REFERENCE.partition(f"## {heading}")[2].partition("\n## ")[0]
    found = set()
    for cell in re.findall(r"^\| (`.*?) \|", section, re.MULTILINE):
        for text in re.findall(r"`(.+?)`", cell):
            name, *named = text.split(" --")
            found |= {(name, option) for option in named or ["", *options(name)]}
    return found


def described_as(pattern: str) -> set[Pair]:
    helps = (((name, key), describe(resolve(name)[0], each)) for name in COMMANDS for key, each in usable(name).items())
    return {pair for pair, text in helps if re.search(pattern, text)} & everything()


def everything() -> set[Pair]:
    return {(name, option) for name in COMMANDS for option in ("", *options(name))}


def of_other_storage_types() -> set[Pair]:
    """The parser knows them, but every supported type refuses them."""
    known = {"delete", "digest", "keyring", "password"}.union(*SETTINGS.values())
    return {(name, option) for name in ("pvesm add", "pvesm set") for option in options(name) if option not in known}


def test_the_reference_lists_exactly_the_unsupported_commands_and_options() -> None:
    assert refused() == documented("Unsupported commands and options")


def test_the_reference_lists_the_options_without_effect() -> None:
    assert described_as("^(Has no effect|Ignored|Not needed)") <= documented("Options without effect") <= everything()


def test_the_reference_states_how_many_work() -> None:
    """The goal of 95 % is not met. An option that is accepted without effect does not count as working."""
    failing = refused() | of_other_storage_types()
    ineffective = documented("Options without effect") | described_as(r"\(not applied\)")
    total, working = len(everything()), len(everything() - failing - ineffective)
    figure = f"{working:,} of {total:,} ({working / total:.1%}) work, "
    figure += f"{len(failing)} are refused, and {len(ineffective)} have no effect"
    assert figure in REFERENCE, figure


def test_commands_take_the_same_arguments():
    for name, entry in COMMANDS.items():
        command, rest = resolve(name)
        if command.supported and command.name != "help":
            # `<string>` is the value of a required option.
            arguments = [each for each in COMMANDS[entry.get("alias_of", name)]["arguments"] if each != "<string>"]
            assert len(command.positional) == len(rest) + len(arguments), name
            required = [each for each in command.positional if not each.optional and each.kind != "words"]
            assert len(required) <= len(rest) + sum(each.startswith("<") for each in arguments), name


def unique_prefixes(word, words):
    prefixes = (word[:length].lower() for length in range(1, len(word)))
    return [each for each in prefixes if sum(other.lower().startswith(each) for other in words) == 1]


def test_an_added_command_makes_no_prefix_ambiguous():
    names = [name.split() for name, entry in COMMANDS.items() if "alias_of" not in entry]
    for words in names:
        command, rest = resolve(" ".join(words))
        for index in range(1, len(words) - len(rest)):
            siblings = {each[index] for each in names if each[:index] == words[:index]}
            for prefix in unique_prefixes(words[index], siblings):
                line = " ".join([*words[:index], prefix, *words[index + 1 :]])
                assert resolve(line)[0] is command or line == "pvecm api", line


def test_an_added_option_makes_no_prefix_ambiguous():
    wrong = []
    for name, entry in COMMANDS.items():
        command, known = resolve(name)[0]._replace(positional=()), usable(name)
        for option in known.keys() & entry.get("options", ()):
            for prefix in unique_prefixes(option, entry["options"]):
                try:
                    found = set(parse(command, [f"-{prefix}={example(known[option])}"])) - {"given"}
                except InvalidInput as error:
                    found = set(error.fields)
                if found not in ({option}, {RELEASED.get(prefix)}):
                    wrong.append(f"{name} -{prefix}")
    assert wrong == []


def example(option):
    return option.choices[0] if option.choices else "1" if option.kind == "boolean" else "100"
