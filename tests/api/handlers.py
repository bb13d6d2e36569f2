"""Run an endpoint's handler on a query string, with a function in place of the daemon."""

from functools import cache
from urllib.parse import parse_qsl

from datacenter import gateway
from datacenter.api import parameters
from datacenter.api.call import Call
from datacenter.api.dispatch import find
from tests.cast import ALICE

SHORTHANDS = {"~vm": "/nodes/alpha/qemu/100", "~ct": "/nodes/alpha/lxc/100", "~": "/nodes/alpha"}


@cache
def _endpoint(method, path):
    for short, full in SHORTHANDS.items():
        path = path.replace(short, full)
    return find(method, path.strip("/").split("/"))


async def handle(monkeypatch, line, daemon):
    """`line` is such as `GET ~vm/config current=1`. Alice is the caller."""

    async def call(request, timeout_s=None):
        return None if type(request).__name__ == "GuestKind" else daemon(request)

    monkeypatch.setattr(gateway, "call", call)
    method, path, *query = line.split()
    endpoint, in_path = _endpoint(method, path)
    given = dict(parse_qsl("&".join(query), keep_blank_values=True)) | in_path
    return await endpoint.handler(Call(ALICE, "192.0.2.7"), parameters.read(endpoint.parameters, given))
