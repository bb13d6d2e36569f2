"""Print every spelling that the parser of 0.3.0 accepts, with its meaning. Run it in a checkout of that release."""

import contextlib
import importlib
import json
import os
import sys

MODULES = "main qm pct pvesr ha_manager pvesh pvesm pveum pveam pveversion vzdump qmrestore"
VALUES = {"socket": "/run/socket"}  # with a number, it abbreviates --sockets


def example(parameter):
    return parameter.choices[0] if parameter.choices else VALUES.get(parameter.name, "100")


def lines(command, options):
    arguments = [example(each) for each in command.positional]
    yield [example(each) for each in command.positional if not each.optional]
    for option in options:
        if option.name[-2:].isdigit() and not option.name.endswith("10"):
            continue  # unused10 stands for hundreds
        value = "off" if option.kind == "boolean" else example(option)
        yield [f"-{option.name}={value}", "--", *arguments]
        for length in range(1, len(option.name) + 1):
            yield [*arguments, f"--{option.name[:length]}", *([] if option.kind == "boolean" else [value])]


def spellings():
    from cluster.cli.arguments import EVERYWHERE, parse
    from cluster.errors import InvalidInput

    for name in MODULES.split():
        module = importlib.import_module(f"cluster.cli.{name}")
        for command in [module.COMMAND] if hasattr(module, "COMMAND") else module.COMMANDS.values():
            passed_on = (*command.settings, *getattr(module, "BACKUP_OPTIONS", ()))
            known = {each.name for each in passed_on}
            for words in dict.fromkeys(map(tuple, lines(command, (*command.options, *EVERYWHERE, *passed_on)))):
                with contextlib.suppress(InvalidInput):
                    values = parse(command, words)
                    given = dict(values.pop("given", ()))
                    if given.keys() <= known:  # the daemon or the API refused the others
                        arguments = [values.pop(each.name, None) for each in command.positional]
                        yield (
                            command.program or command.name,
                            [*command.name.split(), *words],
                            arguments,
                            values | given,
                        )


if __name__ == "__main__":
    sys.path[0] = os.getcwd()
    print(json.dumps(list(spellings())))
