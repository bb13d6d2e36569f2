"""Commands that are calls of the REST API: the base of `pvesh`, `pvesm`, `pveum` and `pveam`."""

from __future__ import annotations

import getpass
import math
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any

from cluster.cli.api import OUTPUT_OPTIONS, ApiClient, table_style
from cluster.cli.arguments import BOOLEAN_WORDS, INVALID, TRUE_WORDS, Commands, Parameter, Values, flag, pick
from cluster.cli.output import is_text, show
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, PeerError, Unavailable

NODE = "/nodes/localhost"
OUTPUT = (*OUTPUT_OPTIONS, flag("human-readable", "Has no effect: numbers are always printed in full"))
Pairs = Iterable[tuple[str, object]]


class Api:
    def __init__(self, daemon: BlockingClient) -> None:
        self._client = ApiClient(daemon)

    def request(self, method: str, path: str, parameters: Pairs = ()) -> Any:
        """Returns the data. Raises InvalidInput, PeerError."""
        pairs = [(name, str(int(value) if isinstance(value, bool) else value)) for name, value in parameters]
        status, body = self._client.call(method, path, pairs)
        # The API takes only 0 and 1, and only it knows which parameters are boolean. A refused call changes nothing.
        booleans = {name for name, reason in (body.get("errors") or {}).items() if reason == "must be 0 or 1"}
        if booleans and all(value.lower() in BOOLEAN_WORDS for name, value in pairs if name in booleans):
            pairs = [
                (name, str(int(value.lower() in TRUE_WORDS)) if name in booleans else value) for name, value in pairs
            ]
            status, body = self._client.call(method, path, pairs)
        if status >= 400:
            message = str(body.get("message") or f"The request failed with status {status}.").strip()
            raise InvalidInput(message, fields=body.get("errors") or {}) if status == 400 else PeerError(message)
        return body.get("data")


class TasksOverApi:
    """Answers the two calls of `task.follow` for a task on any node. A ticket expires, so it is renewed."""

    RENEW_S = 600.0

    def __init__(self, daemon: BlockingClient) -> None:
        self._api = lru_cache(maxsize=1)(lambda period: Api(daemon))

    def call(self, request: Mapping[str, Any]) -> Any:
        path = f"/nodes/{request['upid'].split(':')[1]}/tasks/{request['upid']}"
        try:
            api = self._api(time.monotonic() // self.RENEW_S)
            if request["method"] == "task.log":
                return {"lines": api.request("GET", f"{path}/log", pick(dict(request), "start", "limit").items())}
            status = api.request("GET", f"{path}/status").get("exitstatus")
        except PeerError as error:
            raise Unavailable(error.message) from None
        return {"status": status, "end_time_s": None if status is None else 0}


def finish_task(values: Values, daemon: BlockingClient, result: object) -> int:
    """Wait for the task if `result` is a UPID. Its log would spoil JSON and YAML output."""
    if not (isinstance(result, str) and result.startswith("UPID:")):
        return 0
    tasks = (
        daemon
        if result.split(":")[1] == daemon.call({"method": "status"})["cluster"]["local_node"]
        else TasksOverApi(daemon)
    )
    return follow({"quiet": values.get("quiet") or not is_text(values)}, tasks, result, math.inf)


def print_result(values: Values, data: Any, columns: Sequence[str] = ()) -> None:
    """Columns are in alphabetical order, unless `columns` selects them."""
    if is_text(values) and isinstance(data, list) and all(isinstance(row, dict) for row in data):
        columns = columns or sorted({key for row in data for key in row})
        data = [{key: row.get(key) for key in columns} for row in data]
    if data is not None and not values.get("quiet"):
        show(data, table_style(values))


def add_call(
    commands: Commands,
    name: str,
    text: str,
    endpoint: str,
    *arguments: Parameter,
    columns: str = "",
    fixed: Pairs = (),
    silent: bool = False,
) -> None:
    """`endpoint` is a method and a path. Arguments fill the path, and all options are passed on."""
    method, path = endpoint.split()

    def run(values: Values, daemon: BlockingClient) -> int:
        given = [(each.name, values[each.name]) for each in arguments if each.name in values]
        if unsafe := [key for key, value in given if f"{{{key}}}" in path and (not value or "/" in value)]:
            raise InvalidInput(INVALID, fields={unsafe[0]: "must be a name without a slash"})
        parameters = [*(each for each in given if f"{{{each[0]}}}" not in path), *values["given"], *fixed]
        result = Api(daemon).request(method, path.format_map(values), map(_with_password, parameters))
        print_result(values, None if silent else result, columns.split())
        return finish_task(values, daemon, result)

    commands.add(name, f"{text} Options: those of {endpoint}.", *arguments, *OUTPUT, bare_flags=True)(run)


def _with_password(pair: tuple[str, object]) -> tuple[str, object]:
    """`--password` without a value prompts for it."""
    return ("password", read_password()) if pair == ("password", "1") else pair


def read_password() -> str:
    """From the terminal, twice, or else one line of the standard input."""
    if not sys.stdin.isatty():
        return sys.stdin.readline(4096).rstrip("\r\n")
    if (password := getpass.getpass("Enter new password: ")) != getpass.getpass("Retype new password: "):
        raise InvalidInput("The passwords do not match.")
    return password
