"""`pvecm api`: call the REST API as root@pam, like Proxmox VE's pvesh."""

from __future__ import annotations

import json
from functools import partial
from typing import Any

from cluster.cli.arguments import DRY_RUN, FORMAT, PASSWORDS, Commands, Parameter, Values, argument
from cluster.cli.output import OUTPUT_OPTIONS, is_text, present, show, show_plan, table_style
from cluster.cli.terminal import print_error, read_password
from cluster.cli.web_api import FORM, ApiClient
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = Commands()
METHODS = {"get": "GET", "create": "POST", "set": "PUT", "delete": "DELETE"}
LETTERS = {"get": "r", "put": "w", "post": "c", "delete": "d"}
PATH = argument("path", "API path, such as /cluster/status")


def options_at(method: str, path: str) -> list[Parameter]:
    from cluster.cli import api_schema  # most calls have no options to look up

    return api_schema.options_at(method, path)


def given_parameters(values: Values) -> list[tuple[str, object]]:
    """A password option without a value prompts for it."""
    parameters = []
    for name, value in values["given"]:
        if value is True and name in PASSWORDS:
            value = read_password()
        parameters.append((name, int(value) if isinstance(value, bool) else value))
    return parameters


def downloaded(method: str, path: str, values: Values, daemon: BlockingClient) -> bool:
    """Whether the path returns a file instead of JSON. That file has then been written to standard output."""
    if method != "GET" or not path.endswith("/file-restore/download"):
        return False
    from cluster.cli.file_download import download

    download(partial(ApiClient, daemon, proxy=not values.get("noproxy")), path, given_parameters(values))
    return True


def call(method: str, values: Values, daemon: BlockingClient) -> int:
    path, client = _path(values), ApiClient(daemon)
    if values.get("dry-run"):  # checks only that the endpoint exists
        template, paths = client.lookup(path)
        obstacle = "" if method.lower() in paths.get(template, {}) else f"The API has no endpoint {method} {path}."
        parameters = [f"{key}={value}" for key, value in given_parameters(values)]
        return show_plan({"steps": [" ".join([method, path, *parameters])], "obstacle": obstacle}, values)
    if downloaded(method, path, values, daemon):
        return 0
    status, body = client.call(method, path, given_parameters(values))
    if status >= 400:
        print_error(f"{status} {str(body.get('message', '')).strip()}")
        for name, reason in (body.get("errors") or {}).items():
            print_error(f"{name}: {reason}")
        return 255
    if not values.get("quiet"):
        show(body.get("data"), table_style(values))
    return 0


for _name, _method in METHODS.items():
    _text = f"Send a {_method} request to the API. Pass parameters as --NAME VALUE."
    _options = OUTPUT_OPTIONS if _method == "GET" else (*OUTPUT_OPTIONS, DRY_RUN)
    COMMANDS.add(f"api {_name}", _text, PATH, *_options, open=True, options_for=partial(options_at, _method))(
        partial(call, _method)
    )


@COMMANDS.add("api ls", "List the children of an API path.", PATH, FORMAT)
def list_children(values: Values, daemon: BlockingClient) -> None:
    """Each line has the child's methods, and D if it has children of its own."""
    path, client = _path(values).rstrip("/"), ApiClient(daemon, proxy=not values.get("noproxy"))
    template, paths = client.lookup(path)
    prefix = template.rstrip("/") + "/"
    children: dict[str, set[str]] = {}
    for each, methods in paths.items():
        if each.startswith(prefix) and each != "/":
            segment, _, more = each.removeprefix(prefix).partition("/")
            children.setdefault(segment, set()).update({"D"} if more else {LETTERS[method] for method in methods})
    rows = []
    for segment, letters in sorted(children.items()):
        flags = "".join(letter if letter in letters else "-" for letter in "Drwcd")
        names = _expand(client, path, segment.strip("{}")) if segment.startswith("{") else [segment]
        rows += [{"name": name, "flags": flags} for name in names]
    present(rows, values, (f"{row['flags']}        {row['name']}" for row in rows))


def _expand(client: ApiClient, path: str, field: str) -> list[str]:
    """The values of a placeholder such as `{node}`, from the list that its parent returns."""
    status, body = client.call("GET", path, [])
    rows = body.get("data") if status < 400 else None
    return [str(row[field]) for row in rows if isinstance(row, dict) and field in row] if isinstance(rows, list) else []


def usage(values: Values, daemon: BlockingClient, program: str = "pvecm api") -> None:
    path, client = _path(values), ApiClient(daemon)
    template, paths = client.lookup(path)
    if template not in paths:
        raise InvalidInput(f"The API has no path {path}.", fields={"path": "unknown path"})
    commands = {method.lower(): name for name, method in METHODS.items()}
    operations = {
        method: each for method, each in paths[template].items() if values.get("command") in (None, commands[method])
    }
    if not operations:
        raise InvalidInput(f"The API has no such method for {path}.", fields={"command": "unknown method"})
    if not is_text(values):
        present(operations, values)
        return
    for method, operation in operations.items():
        print(f"USAGE: {program} {commands[method]} {path} [OPTIONS]\n\n  {operation['summary']}\n")
        for parameter in _parameters(operation):
            schema = parameter["schema"]
            kind = "|".join(map(str, schema.get("enum", ()))) or schema.get("type", "choice")
            optional = "" if parameter["required"] else " (optional)"
            print(f"  --{parameter['name']} <{kind}>{optional}\n          {schema.get('description', '')}")
        print(f"  Required permissions: {json.dumps(operation['x-permission'])}\n")
        if values.get("returns"):
            print(f"RETURNS: {json.dumps(client.response_schema(operation), indent=3)}\n")


COMMANDS.add("api usage", "Show the methods and parameters of an API path.", PATH, FORMAT)(usage)


def _parameters(operation: Any) -> list[Any]:
    body = operation.get("requestBody", {}).get("content", {}).get(FORM, {}).get("schema", {})
    in_body = [
        {"name": name, "schema": schema, "required": name in body.get("required", [])}
        for name, schema in body.get("properties", {}).items()
    ]
    return [each for each in operation["parameters"] if each["in"] != "path"] + in_body


def _path(values: Values) -> str:
    return "/" + str(values["path"]).removeprefix("/")
