"""`pvesh`: call the REST API as root@pam, and wait for the task that a call starts."""

from __future__ import annotations

import sys
from functools import partial
from urllib.parse import unquote

from cluster.cli import api
from cluster.cli.arguments import FORMAT, Commands, Values, flag, option
from cluster.cli.dispatch import dispatch
from cluster.cli.output import OUTPUT, print_result, show, style_of
from cluster.cli.task import is_upid
from cluster.cli.web_api import ApiClient, WebApi
from cluster.control.blocking import BlockingClient

COMMANDS = Commands("pvesh")
NO_PROXY = flag("noproxy", "Fail instead of forwarding the request to another node")


def call(method: str, values: Values, daemon: BlockingClient) -> int:
    path = "/" + unquote(values["path"]).strip("/")
    if api.downloaded(method, path, values, daemon):
        return 0
    client = ApiClient(daemon, proxy=not values.get("noproxy"))
    result = client.data(method, path, api.given_parameters(values))
    status = WebApi(daemon, values).wait(result) if method != "GET" and is_upid(result) else 0
    if method == "GET" and result is None and not values.get("quiet"):
        show(None, style_of(values))  # a script parses the output, and an empty one is no JSON
    print_result(values, result)
    return status


for _name, _method in api.METHODS.items():
    _text = f"Send a {_method} request to the API. Pass parameters as --NAME VALUE."
    _options = partial(api.options_at, _method)
    COMMANDS.add(_name, _text, api.PATH, *OUTPUT, NO_PROXY, options_for=_options, bare_flags=True)(
        partial(call, _method)
    )
COMMANDS.add("ls", "List the children of an API path.", api.PATH, FORMAT, NO_PROXY)(api.list_children)
COMMANDS.add(
    "usage",
    "Show the methods and parameters of an API path.",
    api.PATH,
    FORMAT,
    flag("verbose", "Always on"),
    option("command", "Only this method: get, create, set or delete", tuple(api.METHODS)),
    flag("returns", "Also show the schema of the result"),
)(partial(api.usage, program="pvesh"))


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
