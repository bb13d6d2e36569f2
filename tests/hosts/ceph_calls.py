"""Runs on a host: calls a method of DebianCephHost for each line of JSON, and prints the result."""

import asyncio
import inspect
import json
import os
import sys
import traceback
from pathlib import Path

import msgspec

from cluster.node.ceph.host.debian import DebianCephHost

GUEST_PATHS = {"/dev/disk/by-id/virtio-guest": 100}


async def call(host, name, given):
    method, lines = getattr(host, name), []
    parameters = inspect.signature(method, eval_str=True).parameters
    arguments = {key: msgspec.convert(value, parameters[key].annotation) for key, value in given.items()}
    try:
        result = await method(**arguments, **({"log": lines.append} if "log" in parameters else {}))
    except Exception:
        return {"error": "\n".join([*lines, traceback.format_exc()])}
    return {"result": {str(key): value for key, value in result.items()} if isinstance(result, dict) else result}


async def serve():
    host = DebianCephHost(Path("/var/lib/quire"), lambda: GUEST_PATHS)
    for line in sys.stdin:
        print(msgspec.json.encode(await call(host, *json.loads(line)), enc_hook=str.__str__).decode(), flush=True)


if __name__ == "__main__":
    os.umask(0o077)
    print(os.getpid(), flush=True)
    asyncio.run(serve())
