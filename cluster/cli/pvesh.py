"""`pvesh`: call the REST API as root@pam, and wait for the task that a call starts."""

from __future__ import annotations

import sys
from functools import partial
from urllib.parse import unquote

from cluster.cli import api
from cluster.cli import main as pvecm
from cluster.cli.arguments import FORMAT, Commands, Values, flag
from cluster.cli.endpoints import OUTPUT, Api, finish_task, print_result
from cluster.control.blocking import BlockingClient

COMMANDS = Commands("pvesh")


def call(method: str, values: Values, daemon: BlockingClient) -> int:
    result = Api(daemon).request(method, "/" + unquote(values["path"]).strip("/"), values["given"])
    status = 0 if method == "GET" else finish_task(values, daemon, result)
    print_result(values, result)
    return status


for _name, _method in api.METHODS.items():
    _text = f"Send a {_method} request to the API. Pass parameters as --NAME VALUE."
    COMMANDS.add(_name, _text, api.PATH, *OUTPUT, bare_flags=True)(partial(call, _method))
COMMANDS.add("ls", "List the children of an API path.", api.PATH, FORMAT)(api.list_children)
COMMANDS.add(
    "usage", "Show the methods and parameters of an API path.", api.PATH, FORMAT, flag("verbose", "Always on")
)(partial(api.usage, program="pvesh"))


def main() -> int:
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
