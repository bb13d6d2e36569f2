"""InfluxDB's line protocol and Graphite's plaintext protocol, with Proxmox VE's tags and paths. Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

Fields = Mapping[str, float | str]

_NOT_IN_GRAPHITE = ("pid", "template")  # numbers that are not measurements
_UNSAFE = re.compile(r"[\x00-\x1f\x7f\\]")  # a tag cannot escape these
_SEPARATOR = re.compile(r"[ ,=]")


@dataclass(frozen=True, slots=True)
class Point:
    """`tags` identify the object in InfluxDB, and `path` does in Graphite. `instance` is one of its devices."""

    path: str
    tags: Mapping[str, str]
    fields: Fields
    measurement: str = "system"
    instance: str = ""


def influxdb(points: Iterable[Point], time_s: int) -> Iterator[str]:
    """All numbers are floats, because a database that Proxmox VE has written to rejects integers for its fields."""
    for point in points:
        pairs = {**point.tags, "instance": point.instance}.items()
        tags = ",".join(f"{key}={_tag(value)}" for key, value in pairs if value)
        values = (
            (key, _quoted(value) if isinstance(value, str) else _number(value))
            for key, value in point.fields.items()
            if key != "vmid"  # it is a tag
        )
        if fields := ",".join(f"{key}={value}" for key, value in values if value):
            yield f"{point.measurement},{tags} {fields} {time_s}000000000\n"


def graphite(points: Iterable[Point], time_s: int, root: str) -> Iterator[str]:
    for point in points:
        group = "" if point.measurement == "system" else point.measurement
        path = ".".join(filter(None, (root, point.path, group, point.instance.replace(".", "-"))))
        for key, value in point.fields.items():
            if not isinstance(value, str) and key not in _NOT_IN_GRAPHITE and (number := _number(value)):
                yield f"{path}.{key} {number} {time_s}\n"


def batches(lines: Iterable[str], bytes_max: int) -> list[bytes]:
    """Lines are never split, so one that exceeds the limit is a batch of its own."""
    found: list[bytearray] = []
    for line in (each.encode(errors="replace") for each in lines):
        if not found or len(found[-1]) + len(line) > bytes_max:
            found.append(bytearray())
        found[-1] += line
    return [bytes(each) for each in found]


def _number(value: float) -> str:
    """Empty if neither protocol can carry it."""
    return f"{value:.6f}".rstrip("0").rstrip(".") if math.isfinite(value) else ""


def _tag(text: str) -> str:
    return _SEPARATOR.sub(r"\\\g<0>", _UNSAFE.sub("_", text))


def _quoted(text: str) -> str:
    return '"{}"'.format(_UNSAFE.sub("_", text).replace('"', '\\"')) if text else ""
