"""A disk whose writes or flushes fail under one daemon: the error is reported, and the daemon recovers by itself.

Real daemons on the loopback engine. Full disks are tested in `tests/scenarios/test_store_disk_full.py`.
"""

from __future__ import annotations

import errno
import time
from pathlib import Path

import pytest

from cluster.errors import StoreRefusal
from tests.node.trio import one_store, outcome, read, store, trio, write
from tests.store.failing import Failing, compiled
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.mark.parametrize("call", ["flush", "write"])
def test_a_failed_write_is_never_acknowledged_and_the_store_is_reopened(
    made_trio: Path, tmp_path: Path, call: str
) -> None:
    failing = Failing(compiled(tmp_path), tmp_path / "rule", call)
    with trio(made_trio, tmp_path, gamma=failing.environment) as nodes:
        alpha, _, gamma = nodes

        def is_noticed() -> bool:
            """A node that lags flushes several writes at once, so no fixed number of writes is enough."""
            write(alpha, "motd", f"{call} {time.monotonic()}")
            return store(gamma)["trouble"] != ""

        for nth in (1, 3):
            failing.fail(nth)
            wait_until(is_noticed, f"{call} {nth} is noticed")
            error = outcome(gamma, "motd", "not now")
            assert isinstance(error, StoreRefusal) and error.errno == errno.EIO
            write(alpha, "motd", f"after {call} {nth}")
            failing.mend()
            wait_until(lambda: one_store(nodes), f"gamma is back after {call} {nth}")
            assert read(gamma, "motd") == f"after {call} {nth}"
