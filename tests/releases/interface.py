"""Print a checkout's public interface as JSON: its OpenAPI document, and every tool with its commands and options.

Run it with the checkout as the working directory. It also works in checkouts of earlier releases.
"""

from __future__ import annotations

import argparse
import contextlib
import importlib
import json
import os
import sys
import tomllib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

QUIRE_COMMANDS = ("demo", "node", "web", "rescue")


class Captured(BaseException):
    """Stops a tool when it is about to parse its arguments."""


def of_command(command: Any) -> dict[str, Any]:
    from cluster.cli.arguments import EVERYWHERE, exit_codes

    def schema(parameter: Any) -> dict[str, Any]:
        if getattr(parameter, "derived", False):  # the API validates the value, and is compared separately
            return {"type": "boolean" if parameter.kind == "boolean" else "string"}
        limits = {"minimum": parameter.minimum} if parameter.kind == "integer" else {}
        return {"type": parameter.kind, **limits, **({"enum": parameter.choices} if parameter.choices else {})}

    return {
        "arguments": [{"required": not each.optional, "schema": schema(each)} for each in command.positional],
        "options": {f"--{each.name}": schema(each) for each in (*command.options, *EVERYWHERE)},
        "open": command.open,
        "exits": [code for code, _ in exit_codes(command)],
    }


def of_parser(parser: argparse.ArgumentParser) -> dict[str, Any]:
    options = {
        name: {"type": "boolean" if action.nargs == 0 else "string"}
        | ({"enum": list(action.choices)} if action.choices else {})
        for action in parser._actions
        for name in action.option_strings
    }
    return {"arguments": [], "options": options, "open": False, "exits": []}


def commands_of(tool: str, main: Callable[[], object]) -> dict[str, Any]:
    """Start a tool through its entry point, and record the commands that it would accept."""
    found = {}

    def dispatch(_words: list[str], commands: dict[str, Any] | None = None) -> None:
        for name, command in (commands or sys.modules["cluster.cli.main"].COMMANDS).items():  # 0.1.0 passes none
            found[tool if tool.split()[-1] == name else f"{tool} {name}"] = of_command(command)
        raise Captured

    def parse_args(parser: argparse.ArgumentParser, *_: object) -> None:
        found[tool] = of_parser(parser)
        raise Captured

    module = "dispatch" if Path("cluster/cli/dispatch.py").exists() else "main"  # until 0.3.0
    with (
        patch(f"cluster.cli.{module}._dispatch", dispatch),
        patch("argparse.ArgumentParser.parse_args", parse_args),
        patch("sys.argv", [tool, "--help"]),
        contextlib.redirect_stderr(None),
        contextlib.suppress(Captured),
    ):
        main()
    return found


def commands() -> dict[str, Any]:
    scripts = tomllib.loads(Path("pyproject.toml").read_text())["project"]["scripts"]
    found = {}
    for tool, entry_point in {**scripts, "witness": "cluster.witness.agent:main"}.items():
        module, _, function = entry_point.partition(":")
        main = getattr(importlib.import_module(module), function)
        if tool == "quire":
            for name in QUIRE_COMMANDS:
                found |= commands_of(f"quire {name}", partial(main, [name]))
        else:
            found |= commands_of(tool, main)
    return found


def openapi() -> Any:
    import django

    django.setup()
    from cluster.version import VERSION
    from datacenter.api.openapi import document
    from datacenter.api.table import ENDPOINTS

    return json.loads(document(ENDPOINTS, VERSION))


if __name__ == "__main__":
    sys.path[0] = os.getcwd()
    os.environ["DJANGO_SETTINGS_MODULE"] = "datacenter.settings"
    print(json.dumps({"openapi": openapi(), "commands": commands()}, sort_keys=True))
