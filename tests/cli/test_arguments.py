"""The parser that all programs share, and the options that they take from the API."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.backup.options import PARAMETERS
from cluster.cli import qm, vzdump
from cluster.cli.arguments import Command, Parameter, usage
from cluster.cli.help import help_text
from cluster.cli.main import COMMANDS
from cluster.cli.parser import find_command, parse
from cluster.cli.programs import PROGRAMS, commands_of
from cluster.errors import InvalidInput
from docgen import api_table

ADD = COMMANDS["add"]
CREATE = COMMANDS["create"]


def refused(command: Command, *words: str) -> dict[str, str]:
    with pytest.raises(InvalidInput) as caught:
        parse(command, words)
    return caught.value.fields


@pytest.mark.parametrize(
    ("words", "values"),
    [
        (["demo"], {}),
        (["demo", "--nodeid", "7"], {"nodeid": 7}),
        (["demo", "-nodeid", "7"], {"nodeid": 7}),
        (["demo", "--nodeid=7"], {"nodeid": 7}),
        (["-nodeid=7", "demo"], {"nodeid": 7}),
        (["--votes", "2", "demo", "--nodeid", "3"], {"votes": 2, "nodeid": 3}),
        (["demo", "--link0", "10.0.0.1,priority=15"], {"link0": "10.0.0.1,priority=15"}),
        (["demo", "--link0=address=10.0.0.1,priority=15"], {"link0": "address=10.0.0.1,priority=15"}),
        (["demo", "--link7", "2001:db8::1"], {"link7": "2001:db8::1"}),
        (["demo", "--token-coefficient", "0"], {"token-coefficient": 0}),
        (["demo", "--token", "0"], {"token-coefficient": 0}),
        (["--nodeid", "1", "--", "demo"], {"nodeid": 1}),
        (["demo", "--link0", "-strange"], {"link0": "-strange"}),
        (["demo", "--nodeid", "1", "--nodeid", "2"], {"nodeid": 2}),
        (["demo", "--link0="], {"link0": ""}),
        (["demo", "--socket", "/run/x.sock"], {"socket": "/run/x.sock"}),
    ],
)
def test_options_are_read_in_every_form(words: list[str], values: dict[str, Any]) -> None:
    assert parse(CREATE, words) == {"clustername": "demo", **values}


@pytest.mark.parametrize("word", ["1", "on", "yes", "true", "True", "ON"])
@pytest.mark.parametrize("form", ["--force {}", "-force {}", "--force={}"])
def test_a_switch_takes_a_word_for_true(word: str, form: str) -> None:
    assert parse(ADD, [*form.format(word).split(), "alpha"])["force"] is True


@pytest.mark.parametrize("word", ["0", "off", "no", "false", "No"])
def test_a_switch_takes_a_word_for_false(word: str) -> None:
    assert parse(ADD, ["--force", word, "alpha"])["force"] is False
    assert parse(ADD, ["alpha", f"--force={word}"])["force"] is False


def test_a_bare_switch_is_true_and_takes_nothing_from_what_follows() -> None:
    assert parse(ADD, ["--force", "alpha"]) == {"force": True, "hostname": "alpha"}
    assert parse(ADD, ["alpha", "--force"]) == {"force": True, "hostname": "alpha"}
    assert parse(ADD, ["--force", "--votes", "1", "alpha"]) == {"force": True, "votes": 1, "hostname": "alpha"}


@pytest.mark.parametrize("name", ["join", "check join", "qdevice setup"])
def test_a_pasted_string_may_have_blanks_in_it(name: str) -> None:
    given = parse(COMMANDS[name], ["eyJpcEFk", "ZHJl", "--output-format", "json", "c3Mi"])
    assert given[COMMANDS[name].positional[0].name] == "eyJpcEFk ZHJl c3Mi"


@pytest.mark.parametrize(
    ("words", "field"),
    [
        ([], "clustername"),
        (["a", "b"], "b"),
        (["a", "--color", "red"], "color"),
        (["a", "--link"], "link"),
        (["a", "--link8", "x"], "link8"),
        (["a", "--nodeid"], "nodeid"),
        (["a", "--nodeid", "x"], "nodeid"),
        (["a", "--nodeid", "0"], "nodeid"),
        (["a", "--nodeid", "-1"], "nodeid"),
        (["a", "--nodeid", "1.5"], "nodeid"),
        (["a", "--nodeid", "٣"], "nodeid"),
        (["a", "--nodeid", "9" * 5000], "nodeid"),
        (["a", "--votes=0"], "votes"),
        (["a", "--"], None),
        (["a", "---", "x"], ""),
    ],
)  # fmt: skip
def test_what_cannot_be_read_is_named(words: list[str], field: str | None) -> None:
    if field is None:
        assert parse(CREATE, words) == {"clustername": "a"}
    else:
        assert field in refused(CREATE, *words)


def test_every_fault_is_told_at_once() -> None:
    assert set(refused(CREATE, "a", "b", "--nodeid", "x", "--color=red", "--votes=0")) == {
        "b", "nodeid", "color", "votes",
    }  # fmt: skip


def test_a_switch_with_another_word_is_refused() -> None:
    assert "force" in refused(ADD, "alpha", "--force=maybe")


def test_votes_may_be_zero_when_joining_and_not_when_creating() -> None:
    assert parse(ADD, ["alpha", "--votes", "0"])["votes"] == 0
    assert "votes" in refused(CREATE, "demo", "--votes", "0")


def test_usage_shows_what_is_needed_and_what_may_be_left_out() -> None:
    assert usage(CREATE) == "pvecm create <clustername> [OPTIONS]"
    assert usage(COMMANDS["manual"]) == "pvecm manual"
    assert usage(COMMANDS["store ls"]) == "pvecm store ls [<path>] [OPTIONS]"


LINKED = ("answer-file", "create", "add", "addnode", "join", "links set", "links repair", "check create", "check join")


@pytest.mark.parametrize("name", COMMANDS)
def test_help_names_every_option(name: str) -> None:
    text = help_text(COMMANDS[name])
    links = {f"link{number}" for number in range(8)}
    assert all(f"--{each.name}" in text for each in COMMANDS[name].options if each.name not in links)
    assert ("--link0..7 <string>" in text) is (name in LINKED)
    assert all(len(line) <= 120 for line in text.splitlines())


def test_names_of_parameters_are_those_of_the_interface() -> None:
    links = [f"link{number}" for number in range(8)]
    ours = ["dry-run", "output-format"]
    assert [each.name for each in CREATE.options] == [*links, "nodeid", "votes", "token-coefficient", *ours]
    assert [each.name for each in ADD.options] == [
        *links,
        "import",
        "witness",
        "replace",
        "nodeid",
        "votes",
        "force",
        *ours,
        "fingerprint",
        "use_ssh",
    ]
    assert isinstance(ADD.positional[0], Parameter)


def test_vzdump_has_every_backup_option() -> None:
    assert {each.name for each in vzdump.COMMANDS["vzdump"].options} >= PARAMETERS.keys()


@pytest.mark.parametrize("program", PROGRAMS)
def test_the_help_lists_every_option_within_120_columns(program: str) -> None:
    for command in commands_of(program).values():
        text = help_text(command)
        assert all(f"  --{each.name.rstrip('0123456789')}" in text for each in command.options), text
        assert all(len(line) <= 120 for line in text.splitlines()), text


def test_the_table_of_endpoints_is_up_to_date() -> None:
    is_current = api_table.TARGET.read_text() == api_table.source()
    assert is_current, "run: .venv/bin/python -m docgen.api_table"


@pytest.mark.parametrize(
    ("line", "name", "expected"),
    [
        ("qm conf 100", "config", {"vmid": 100}),
        ("qm di resi 100 scsi0 +1G", "disk resize", {"size": "+1G"}),
        ("pvecm stat", "status", {}),
        ("pct destroy 301 -f", "destroy", {"force": True}),
        ("pct destroy 301 --for-", "destroy", {"for-good": True}),
        ("qm shutdown 100 --FORCESTOP -Time 5", "shutdown", {"forceStop": True, "timeout": 5}),
        ("qm set 100 --delete a --delete b", "set", {"delete": ["a", "b"]}),
        ("qm set 100 --cipassword --cores 2", "set", {"cipassword": True, "cores": 2}),
        ("qm set 100 --cipassword --secret", "set", {"cipassword": "--secret"}),
        (
            "pveum user add joe@pve -group admin -expire 1900000000",
            "user add",
            {"groups": ["admin"], "expire": "1900000000"},
        ),
        (
            "pvesh get /cluster/resources --output json --t vm",
            "get",
            {"output-format": "json", "given": [("type", "vm")]},
        ),
        (
            "pvesh set /access/acl -prop -path /",
            "set",
            {"path": "/access/acl", "given": [("propagate", True), ("path", "/")]},
        ),
        ("pvesh set --onboot yes nodes/a/qemu/100/config/", "set", {"given": [("onboot", True)]}),
        ("pvesh get /of/a/newer/node --new 1", "get", {"given": [("new", "1")]}),
    ],
)
def test_commands_and_options_follow_the_rules_of_proxmox_ve(line: str, name: str, expected: dict[str, Any]) -> None:
    program, *words = line.split()
    found, rest = find_command(commands := commands_of(program), words)
    assert found == name
    assert parse(commands[name], rest).items() >= expected.items()


@pytest.mark.parametrize("word", ["de", "sto p", "", "STOP"])
def test_an_ambiguous_or_misspelled_command_is_not_guessed(word: str) -> None:
    assert find_command(qm.COMMANDS, [word, "100"]) == ("", [word, "100"])
