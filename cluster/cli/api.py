"""`pvecm api`: call the REST API as root@pam, like Proxmox VE's pvesh.

Requests go to this node's web server over TLS, and pass the same checks as any other client's. The daemon provides the
certificate's fingerprint, and a ticket that only root can read.
"""

from __future__ import annotations

import json
import os
from functools import partial
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag
from cluster.cli.output import Style, is_text, present, show, show_plan, style_of
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, PeerError

if TYPE_CHECKING:
    from cluster.control.session_requests import RootSessionFile

COMMANDS = Commands()
METHODS = {"get": "GET", "create": "POST", "set": "PUT", "delete": "DELETE"}
LETTERS = {"get": "r", "put": "w", "post": "c", "delete": "d"}
FORM = "application/x-www-form-urlencoded"
DEADLINE_S = 90.0
RESPONSE_BYTES_MAX = 16 << 20
PATH = argument("path", "API path, such as /cluster/status")
OUTPUT_OPTIONS = (
    FORMAT,
    flag("noborder", "Do not draw table borders"),
    flag("noheader", "Do not print table headers"),
    flag("quiet", "Do not print the result"),
)


class ApiClient:
    def __init__(self, daemon: BlockingClient) -> None:
        root: RootSessionFile = daemon.call({"method": "access.root-session"})
        try:
            with open(root["file"], encoding="ascii") as file:
                session = json.load(file)
        except OSError as error:
            message = f"Cannot read the API ticket {root['file']}: {error.strerror}. Run the command as root."
            raise PeerError(message) from None
        finally:
            if os.path.exists(root["file"]):
                os.unlink(root["file"])
        self._server = (root["address"], root["port"], root["fingerprint"])
        self._headers = {
            "Cookie": "PVEAuthCookie=" + quote(session["ticket"], safe=""),
            "CSRFPreventionToken": session["CSRFPreventionToken"],
        }

    def call(self, method: str, path: str, parameters: list[tuple[str, str]]) -> tuple[int, Any]:
        """Return the HTTP status and the JSON body. Raises PeerError if the web server does not respond."""
        url = "/api2/json" + quote(path)
        form = urlencode(parameters)
        if method in ("GET", "DELETE"):
            return self._request(method, url + (f"?{form}" if form else ""), None)
        return self._request(method, url, form.encode())

    def lookup(self, path: str) -> tuple[str, dict[str, Any]]:
        """Return the OpenAPI path template that matches `path` (or else `path`), and all OpenAPI paths."""
        paths: dict[str, Any] = self._request("GET", "/api2/openapi.json", None)[1]["paths"]
        path = path.rstrip("/") or "/"
        segments = path.split("/")
        for template in paths:
            parts = template.split("/")
            same = (part == segment or part.startswith("{") for part, segment in zip(parts, segments, strict=False))
            if len(parts) == len(segments) and all(same):
                return template, paths
        return path, paths

    def _request(self, method: str, url: str, body: bytes | None) -> tuple[int, Any]:
        from cluster.control.pinned import Exchange

        exchange = Exchange(*self._server, deadline_s=DEADLINE_S, size_max=RESPONSE_BYTES_MAX)
        headers = {**self._headers, **({} if body is None else {"Content-Type": FORM})}
        response = exchange.run(method, url, headers, body)
        try:
            return response.status, json.loads(response.body)
        except ValueError:
            raise PeerError(f"This node's web server returned {response.status} {response.reason}.") from None


def call(method: str, values: Values, daemon: BlockingClient) -> int:
    path, client = _path(values), ApiClient(daemon)
    if values.get("dry-run"):  # checks only that the endpoint exists
        template, paths = client.lookup(path)
        obstacle = "" if method.lower() in paths.get(template, {}) else f"The API has no endpoint {method} {path}."
        parameters = [f"{key}={value}" for key, value in values["given"]]
        return show_plan({"steps": [" ".join([method, path, *parameters])], "obstacle": obstacle}, values)
    status, body = client.call(method, path, values["given"])
    if status >= 400:
        print_error(f"{status} {str(body.get('message', '')).strip()}")
        for name, reason in (body.get("errors") or {}).items():
            print_error(f"{name}: {reason}")
        return 255
    if not values.get("quiet"):
        show(body.get("data"), table_style(values))
    return 0


def table_style(values: Values) -> Style:
    return Style(style_of(values).format, border=not values.get("noborder"), header=not values.get("noheader"))


for _name, _method in METHODS.items():
    _text = f"Send a {_method} request to the API. Pass parameters as --NAME VALUE."
    _options = OUTPUT_OPTIONS if _method == "GET" else (*OUTPUT_OPTIONS, DRY_RUN)
    COMMANDS.add(f"api {_name}", _text, PATH, *_options, open=True)(partial(call, _method))


@COMMANDS.add("api ls", "List the children of an API path.", PATH, FORMAT)
def list_children(values: Values, daemon: BlockingClient) -> None:
    """Each line has the child's methods, and D if it has children of its own."""
    path, client = _path(values).rstrip("/"), ApiClient(daemon)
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
    path = _path(values)
    template, paths = ApiClient(daemon).lookup(path)
    if template not in paths:
        raise InvalidInput(f"The API has no path {path}.", fields={"path": "unknown path"})
    if not is_text(values):
        present(paths[template], values)
        return
    commands = {method.lower(): name for name, method in METHODS.items()}
    for method, operation in paths[template].items():
        print(f"USAGE: {program} {commands[method]} {path} [OPTIONS]\n\n  {operation['summary']}\n")
        for parameter in _parameters(operation):
            schema = parameter["schema"]
            kind = "|".join(map(str, schema.get("enum", ()))) or schema.get("type", "choice")
            optional = "" if parameter["required"] else " (optional)"
            print(f"  --{parameter['name']} <{kind}>{optional}\n          {schema.get('description', '')}")
        print(f"  Required permissions: {json.dumps(operation['x-permission'])}\n")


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
