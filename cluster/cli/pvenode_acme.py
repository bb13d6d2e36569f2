"""`pvenode acme`: manage ACME accounts and plugins, and order this node's certificate."""

from __future__ import annotations

import base64

from cluster.cli.arguments import FORMAT, INVALID, pick
from cluster.cli.endpoints import NODE, Action, ApiCommands, Invocation, as_lines, as_table
from cluster.cli.input_files import read_file
from cluster.cli.local_api import LocalApi
from cluster.cli.output import OUTPUT
from cluster.cli.terminal import printable, prompt, prompt_password
from cluster.errors import Conflict, InvalidInput

COMMANDS = ApiCommands("pvenode", LocalApi)
ACCOUNTS, PLUGINS = "/cluster/acme/account", "/cluster/acme/plugins"
ACCOUNT, PLUGIN = f"{ACCOUNTS}/{{name}}", f"{PLUGINS}/{{id}}"


def register(call: Invocation) -> int:
    """Prompts for the directory, the terms of service and the account binding, unless options provide them."""
    given = call.parameters
    if "directory" not in given:
        given["directory"] = _choose_directory(call.api.request("GET /cluster/acme/directories", {}))
    meta = call.api.request("GET /cluster/acme/meta", pick(given, "directory"))
    if (terms := meta.get("termsOfService")) and "tos_url" not in given:
        print(printable(f"Terms of Service: {terms}"))
        if prompt("Do you agree to the above terms? [y|N]: ").lower() not in ("y", "yes"):
            raise Conflict("The account was not registered, because the terms of service were not accepted.")
        given["tos_url"] = terms
    if meta.get("externalAccountRequired") and "eab-kid" not in given:
        print("The CA requires external account binding.")
        given["eab-kid"], given["eab-hmac-key"] = prompt("Enter EAB key id: "), prompt_password("Enter EAB key: ")
    return call.run()


def _choose_directory(directories: list[dict[str, str]]) -> str:
    choices = {str(index): each for index, each in enumerate(directories)}
    lines = (f"{index}) {each['name']} ({each['url']})" for index, each in choices.items())
    print("Directory endpoints:", *lines, f"{len(choices)}) Custom", sep="\n")
    if (choice := prompt("Enter selection: ").strip()) == str(len(choices)):
        return prompt("Enter custom URL: ").strip()
    if choice not in choices:
        raise InvalidInput(INVALID, fields={"directory": "select one of the listed numbers"})
    return choices[choice]["url"]


def configure_plugin(call: Invocation) -> int:
    if "data" in call.parameters:
        call.parameters["data"] = base64.b64encode(read_file("data", call.parameters["data"]).encode()).decode()
    return call.run()


def _on_account(action: Action) -> Action:
    return lambda call: action(call._replace(parameters={"name": "default"} | call.parameters))


COMMANDS.derive("acme account list", f"GET {ACCOUNTS}", as_lines(lambda rows: (row["name"] for row in rows)), FORMAT)
COMMANDS.derive("acme account register [<name>] [<contact>]", f"POST {ACCOUNTS}", register)
COMMANDS.derive("acme account info [<name>]", f"GET {ACCOUNT}", _on_account(as_table()), *OUTPUT)
COMMANDS.derive("acme account update [<name>]", f"PUT {ACCOUNT}", _on_account(Invocation.run))
COMMANDS.derive("acme account deactivate [<name>]", f"DELETE {ACCOUNT}", _on_account(Invocation.run))
for _verb, _method in (("order", "POST"), ("renew", "PUT"), ("revoke", "DELETE")):
    COMMANDS.derive(f"acme cert {_verb}", f"{_method} {NODE}/certificates/acme/certificate")
COMMANDS.derive("acme plugin list", f"GET {PLUGINS}", as_table(), *OUTPUT, without="full")
COMMANDS.derive("acme plugin config <id>", f"GET {PLUGIN}", as_table(), *OUTPUT)
COMMANDS.derive("acme plugin add <type> <id>", f"POST {PLUGINS}", configure_plugin)
COMMANDS.derive("acme plugin set <id>", f"PUT {PLUGIN}", configure_plugin)
COMMANDS.derive("acme plugin remove <id>", f"DELETE {PLUGIN}")
