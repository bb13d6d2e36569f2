"""Reads the properties that were set on a ZFS volume, and sets them on its copy. Blocking.

They travel beside the stream, because `zfs send --props` refuses an encrypted dataset.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping

from cluster.errors import Conflict, Unavailable
from cluster.storage.pools.zfs import is_file_system
from cluster.storage.pools.zfs_names import FORMER, SNAPTIME
from cluster.storage.tools import run

Properties = Mapping[str, Mapping[str, str]]  # by `@SNAPSHOT`; the volume's own are under ""

DEFERRED = "quire:properties"  # on a replica: the properties that it gets at a failover, as JSON
_MANAGED = ("volsize", "refquota", DEFERRED, FORMER, SNAPTIME)
_USUAL = ("acltype=posix", "xattr=sa", "xattr=on", "quota=0", "reservation=0", "refreservation=0")
BATCH_BYTES = 8000  # a request travels in an HTTP header, and `DEFERRED` holds at most 8191 bytes


def read(dataset: str, *, with_snapshots: bool = False) -> dict[str, dict[str, str]]:
    """Without those that Quire sets on every volume."""
    depth = ("-d", "1") if with_snapshots else ()
    output = run("zfs", "get", "-Hp", *depth, "-s", "local,received", "-o", "name,property,value", "all", dataset)
    parts = re.split(rf"(?m)^{re.escape(dataset)}([^\t\n]*)\t([^\t\n]+)\t", output)  # a value may have several lines
    managed = _MANAGED if is_file_system(dataset.rpartition("/")[2]) else (*_MANAGED, "refreservation")
    found: dict[str, dict[str, str]] = {}
    for suffix, name, line in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
        value = line.removesuffix("\n")
        if suffix[:1] in ("", "@") and name not in managed and f"{name}={value}" not in _USUAL:
            found.setdefault(suffix, {})[name] = value
    return found


def batched(volume: str, properties: Properties) -> tuple[list[dict[str, dict[str, str]]], list[str]]:
    """Returns at least one batch, and a warning for each property that is too long.

    The volume's own properties are in the last batch, because the target sets its defaults before each one."""
    batches: list[dict[str, dict[str, str]]] = [{}]
    warnings = []
    for suffix in sorted(properties, reverse=True):
        values = dict(sorted(properties[suffix].items(), key=lambda each: len(each[1])))
        while len(json.dumps({suffix: values})) > BATCH_BYTES:
            warnings.append(f"The property {values.popitem()[0]} of {volume}{suffix} is too long to be copied.")
        if len(json.dumps(batches[-1] | {suffix: values})) > BATCH_BYTES:
            batches.append({})
        batches[-1][suffix] = values
    return batches, warnings


def apply(dataset: str, properties: Properties) -> list[str]:
    """Returns a warning for each property that this pool rejects."""
    targets: dict[tuple[str, str], list[str]] = {}
    for suffix, values in properties.items():
        for setting in values.items():
            targets.setdefault(setting, []).append(dataset + suffix)
    warnings = []
    for (name, value), datasets in targets.items():
        try:
            run("zfs", "set", f"{name}={value}", *datasets)
        except (Conflict, Unavailable) as error:
            warnings.append(f"The property {name} of {dataset} was not set. {error.message}")
    return warnings
