"""Call endpoints through the control socket. The daemon runs them, so the web server is not needed."""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Any

from cluster.cli.arguments import Values
from cluster.cli.output import is_text
from cluster.cli.task import follow
from cluster.cli.terminal import print_error, printable
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.command_requests import ApiResult

CALL_S = 90.0  # the daemon reports its own timeout first
# Scripts pass unset variables, as in --pool "$POOL".
_OMITTED_IF_EMPTY = ("digest", "format", "migration_type", "pool", "statestorage", "storage", "target")


class LocalApi:
    """`heading` is printed once a request has been accepted."""

    def __init__(self, daemon: BlockingClient, values: Values, heading: str = "") -> None:
        self._daemon, self._values, self._heading = daemon, values, heading
        self.changes: dict[str, list[str]] = {}  # the effect of the last request on a guest's config

    def request(self, endpoint: str, parameters: Values) -> Any:
        given = {name: value for name, value in parameters.items() if value != "" or name not in _OMITTED_IF_EMPTY}
        request = {"method": "api.call", "endpoint": endpoint, "body": json.dumps(given)}
        result: ApiResult = self._daemon.call(request, CALL_S)
        if self._heading and is_text(self._values):
            print(printable(self._heading), flush=True)
        for warning in result["warnings"]:
            print_error(f"WARN: {warning}")
        if result["pending"] and is_text(self._values):
            print(f"Pending until the next start: {', '.join(result['pending'])}")
        self.changes = {"pending": result["pending"], "warnings": result["warnings"]}
        return result["data"]

    def wait(self, upid: str) -> int:
        return follow(self._values, self._daemon, upid, math.inf)  # copying a disk can take hours
