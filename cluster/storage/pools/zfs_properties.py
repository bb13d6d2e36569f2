"""Reads the properties that were set on a ZFS volume, and sets them on its copy. Blocking.

They travel beside the stream, because `zfs send --props` refuses an encrypted dataset.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from cluster.errors import Conflict, Unavailable
from cluster.storage.programs import run

Properties = Mapping[str, Mapping[str, str]]  # by `@SNAPSHOT`; the volume's own are under ""

DEFERRED = "quire:properties"  # on a replica: the properties that it gets at a failover, as JSON
_MANAGED = ("volsize", "refquota", "refreservation", DEFERRED)
_USUAL = ("acltype=posix", "xattr=sa", "xattr=on", "quota=0", "reservation=0")


def read(dataset: str, *, with_snapshots: bool = False) -> dict[str, dict[str, str]]:
    """Without those that Quire sets on every volume."""
    depth = ("-d", "1") if with_snapshots else ()
    output = run("zfs", "get", "-Hp", *depth, "-s", "local,received", "-o", "name,property,value", "all", dataset)
    parts = re.split(rf"(?m)^{re.escape(dataset)}([^\t\n]*)\t([^\t\n]+)\t", output)  # a value may have several lines
    found: dict[str, dict[str, str]] = {}
    for suffix, name, line in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
        value = line.removesuffix("\n")
        if suffix[:1] in ("", "@") and name not in _MANAGED and f"{name}={value}" not in _USUAL:
            found.setdefault(suffix, {})[name] = value
    return found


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
