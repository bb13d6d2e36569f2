"""Ceph's crushtool, on the binary CRUSH map. Blocking."""

from __future__ import annotations

import re
import tempfile
from functools import lru_cache
from typing import NamedTuple

from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT

MAPPINGS = "osd crush mappings show"  # not a command of Ceph's: the storage worker answers it with `fewest_copies`
RUN_S = 15
_MAPPING = re.compile(r"(?m)^CRUSH rule \d+ x \d+ \[([\d,]*)\]")
_NO_OSD = "2147483647"  # a gap among the chunks of an erasure code


class Pool(NamedTuple):
    id: int
    rule: int
    size: int
    pg_num: int


def decompiled(crush_map: bytes) -> str:
    return _run(crush_map, "--decompile")


@lru_cache(maxsize=256)  # the map changes rarely, and is polled often
def fewest_copies(
    crush_map: bytes, pool: Pool, weights: tuple[tuple[int, float], ...] = (), down: frozenset[int] = frozenset()
) -> int | None:
    """Maps each placement group as Ceph would. None if crushtool maps nothing.

    `weights` has each OSD whose reweight value is not 1. That of an OSD that is out is 0.
    A group whose OSDs are all `down` counts as having none."""
    options = {"--rule": pool.rule, "--num-rep": pool.size, "--pool-id": pool.id}
    options |= {"--min-x": 0, "--max-x": max(pool.pg_num, 1) - 1}
    words = [str(word) for option in options.items() for word in option]
    words += [word for osd, weight in weights for word in ("--weight", str(osd), str(weight))]
    listed = _MAPPING.findall(_run(crush_map, "--infn", "--test", "--show-mappings", *words))
    groups = ({int(osd) for osd in each.split(",") if osd not in ("", _NO_OSD)} for each in listed)
    return min((len(each) if each - down else 0 for each in groups), default=None)


def _run(crush_map: bytes, input_option: str, *words: str) -> str:
    with tempfile.NamedTemporaryFile() as file:
        file.write(crush_map)
        file.flush()
        ran = blocking.run(
            "crushtool", input_option, file.name, *words, timeout_s=RUN_S, environment=SYSTEM_ENVIRONMENT
        )
    return ran.check("crushtool").text
