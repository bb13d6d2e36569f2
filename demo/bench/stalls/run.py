"""Runs the sweep in its sandbox, for the test and for `script/bench stalls`."""

from __future__ import annotations

import os
import subprocess
import sys

import msgspec

from demo.bench.stalls import sandbox

EXAMPLE = "the valid example"
STORED = "stored config"
DEADLINE_S = 3600


class Outcome(msgspec.Struct):
    """`refusal` is empty if the request succeeded. `faults` are internal errors. The rest is from the `Meter`."""

    endpoint: str
    case: str
    refusal: str
    faults: list[str]
    cpu_s: float
    wall_s: float
    where: str


def run_sweep(seed: int, count: int, only: str = "") -> list[Outcome]:
    """Sends up to `count` values to each parameter of the endpoints whose method and path match the pattern `only`."""
    command = [*sandbox.UNSHARE, sys.executable, "-m", "demo.bench.stalls", str(seed), str(count), only]
    environment = {"PATH": os.environ["PATH"], "PYTHONHASHSEED": "0"}
    printed = subprocess.check_output(command, cwd=sandbox.ROOT, env=environment, timeout=DEADLINE_S)
    return msgspec.json.Decoder(Outcome).decode_lines(printed)
