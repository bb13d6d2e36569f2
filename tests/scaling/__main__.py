"""The sandboxed process that `test_work.py` starts. Takes PART PATTERN, and prints each result as a line of JSON."""

import asyncio
import logging
import os
import sys

import django
import msgspec

from demo.bench.stalls import sandbox


async def report(part, only):
    from tests.scaling.growth import Cluster

    async for growth in Cluster().measure(part, only):
        print(msgspec.json.encode(growth).decode(), flush=True)


sandbox.enter()
os.environ["DJANGO_SETTINGS_MODULE"] = "datacenter.settings"
django.setup()
logging.disable()  # the programs that the sandbox lacks
asyncio.run(report(*sys.argv[1:]))
