"""The sandboxed process that `run.py` starts. Takes SEED COUNT PATTERN, and prints each outcome as a line of JSON."""

from __future__ import annotations

import asyncio
import gc
import os
import sys

import django
import msgspec

from demo.bench.stalls import sandbox
from demo.bench.stalls.meter import Meter


def main(seed: str, count: str, only: str) -> None:
    sandbox.enter()
    os.environ["DJANGO_SETTINGS_MODULE"] = "datacenter.settings"
    django.setup()
    from demo.bench.stalls.sweep import Sweep

    gc.freeze()  # as the daemon does after its imports
    meter = Meter()

    async def report() -> None:
        async for outcome in Sweep(meter).run(int(seed), int(count), only):
            print(msgspec.json.encode(outcome).decode(), flush=True)

    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(meter)) as runner:
        runner.run(report())


if __name__ == "__main__":
    main(*sys.argv[1:])
