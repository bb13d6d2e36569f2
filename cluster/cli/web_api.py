"""Call endpoints through this node's web server, as root@pam.

Requests go over TLS, and pass the same checks as any other client's. The daemon provides the certificate's
fingerprint, and a ticket that only root can read.
"""

from __future__ import annotations

import json
import math
import os
import time
from collections.abc import Iterable, Mapping
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from cluster.cli.arguments import INVALID, Values, pick
from cluster.cli.output import is_text
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, PeerError, Unavailable

if TYPE_CHECKING:
    from cluster.control.session_requests import RootSessionFile

FORM = "application/x-www-form-urlencoded"
DEADLINE_S = 90.0
RESPONSE_BYTES_MAX = 16 << 20
Pairs = Iterable[tuple[str, object]]


class ApiClient:
    def __init__(self, daemon: BlockingClient, *, proxy: bool = True) -> None:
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
            **({} if proxy else {"PVEDisableProxy": "true"}),
        }

    def call(self, method: str, path: str, parameters: Pairs) -> tuple[int, Any]:
        """Return the HTTP status and the JSON body. Raises PeerError if the web server does not respond."""
        url = "/api2/json" + quote(path)
        form = urlencode(
            [(name, int(value) if isinstance(value, bool) else value) for name, value in parameters], doseq=True
        )
        if method in ("GET", "DELETE"):
            return self._request(method, url + (f"?{form}" if form else ""), None)
        return self._request(method, url, form.encode())

    def data(self, method: str, path: str, parameters: Pairs = ()) -> Any:
        """Raises InvalidInput or PeerError if the call fails."""
        status, body = self.call(method, path, parameters)
        if status >= 400:
            message = str(body.get("message") or f"The request failed with status {status}.").strip()
            raise InvalidInput(message, fields=body.get("errors") or {}) if status == 400 else PeerError(message)
        return body.get("data")

    def lookup(self, path: str) -> tuple[str, dict[str, Any]]:
        """Return the OpenAPI path template that matches `path` (or else `path`), and all OpenAPI paths."""
        paths: dict[str, Any] = self._openapi["paths"]
        path = path.rstrip("/") or "/"
        segments = path.split("/")
        for template in paths:
            parts = template.split("/")
            same = (part == segment or part.startswith("{") for part, segment in zip(parts, segments, strict=False))
            if len(parts) == len(segments) and all(same):
                return template, paths
        return path, paths

    def response_schema(self, operation: Any) -> Any:
        """The schema of an OpenAPI operation's data, with the type of its rows expanded."""

        def expanded(schema: Any) -> Any:
            if "$ref" in schema:
                return self._openapi["components"]["schemas"][schema["$ref"].rpartition("/")[2]]
            return schema | {"items": expanded(schema["items"])} if schema.get("items") else schema

        (content,) = operation["responses"]["200"]["content"].values()
        return expanded(content["schema"].get("properties", {}).get("data", content["schema"]))

    @cached_property
    def _openapi(self) -> Any:
        return self._request("GET", "/api2/openapi.json", None)[1]

    def _request(self, method: str, url: str, body: bytes | None) -> tuple[int, Any]:
        from cluster.control.pinned import Exchange

        exchange = Exchange(*self._server, deadline_s=DEADLINE_S, size_max=RESPONSE_BYTES_MAX)
        headers = {**self._headers, **({} if body is None else {"Content-Type": FORM})}
        response = exchange.run(method, url, headers, body)
        try:
            return response.status, json.loads(response.body)
        except ValueError:
            raise PeerError(f"This node's web server returned {response.status} {response.reason}.") from None


class WebApi:
    def __init__(self, daemon: BlockingClient, values: Values) -> None:
        self._daemon, self._values = daemon, values

    def request(self, endpoint: str, parameters: Values) -> Any:
        method, path = endpoint.split()
        in_path = {name: str(value) for name, value in parameters.items() if f"{{{name}}}" in path}
        for name, value in in_path.items():
            if not value or ("/" in value and name != "volume"):
                raise InvalidInput(INVALID, fields={name: "must be a name without a slash"})
        others = [pair for pair in parameters.items() if pair[0] not in in_path]
        return ApiClient(self._daemon).data(method, path.format_map({"node": "localhost"} | in_path), others)

    def wait(self, upid: str) -> int:
        """The task's log would spoil JSON and YAML output."""
        daemon, values = self._daemon, self._values
        is_local = upid.split(":")[1] == daemon.call({"method": "status"})["cluster"]["local_node"]
        quiet = values.get("quiet") or not is_text(values)
        return follow({"quiet": quiet}, daemon if is_local else TasksOverApi(daemon), upid, math.inf)


class TasksOverApi:
    """Answers the two calls of `task.follow` for a task on any node. A ticket expires, so it is renewed."""

    RENEW_S = 600.0

    def __init__(self, daemon: BlockingClient) -> None:
        self._api = lru_cache(maxsize=1)(lambda period: ApiClient(daemon))

    def call(self, request: Mapping[str, Any]) -> Any:
        path = f"/nodes/{request['upid'].split(':')[1]}/tasks/{request['upid']}"
        try:
            api = self._api(time.monotonic() // self.RENEW_S)
            if request["method"] == "task.log":
                return {"lines": api.data("GET", f"{path}/log", pick(dict(request), "start", "limit").items())}
            status = api.data("GET", f"{path}/status").get("exitstatus")
        except PeerError as error:
            raise Unavailable(error.message) from None
        return {"status": status, "end_time_s": None if status is None else 0}
