"""Runs a command in this process, against scripted responses instead of the control socket and the web server."""

import contextlib
import copy
import io
import json
import shlex
from types import SimpleNamespace
from unittest.mock import patch

import msgspec

from cluster.cli import dispatch, web_api
from cluster.cli.programs import commands_of
from cluster.control.protocol import REQUESTS
from cluster.secret import hidden


class Unscripted(Exception):
    """Ends the command at its first request that has no response."""


def run(line, responses=None):
    """`responses` are by daemon method or by endpoint. In an endpoint, `~` stands for this node's path."""
    result = SimpleNamespace(code=None, sent=[])

    def respond(name, fields):
        result.sent.append(" ".join([name, *(f"{key}={value}" for key, value in sorted(fields))]))
        if name not in (responses or {}):
            raise Unscripted
        return copy.deepcopy(responses[name])

    def data(method, path, fields):
        return respond(f"{method} {path.replace('/nodes/localhost', '~')}", fields)

    def call(request, timeout_s=0):
        msgspec.convert(request, REQUESTS[request["method"]], dec_hook=hidden)
        if request["method"] != "api.call":
            return respond(request["method"], [each for each in request.items() if each[0] != "method"])
        (method, path), body = request["endpoint"].split(), json.loads(request["body"])
        others = [each for each in body.items() if f"{{{each[0]}}}" not in path]
        response = data(method, path.format_map({"node": "localhost"} | body), others)
        return {"data": response, "warnings": [], "pending": []}

    program, *words = shlex.split(line)
    commands = commands_of(program)
    with (
        patch.object(dispatch, "BlockingClient", lambda _path: SimpleNamespace(call=call)),
        patch.object(web_api, "ApiClient", lambda _daemon: SimpleNamespace(data=data)),
        patch("sys.stdin", io.StringIO("typed\n")),
        contextlib.redirect_stdout(io.StringIO()) as out,
        contextlib.suppress(Unscripted),
    ):
        result.code = dispatch.dispatch(commands, words if commands.program else [program, *words])
    result.lines = [" ".join(each.split()) for each in out.getvalue().splitlines()]
    return result
