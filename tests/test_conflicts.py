"""A store write is retried after a conflict, and after no other error."""

import errno
from unittest.mock import AsyncMock

import pytest

from cluster.conflicts import CONTENDED, read_modify_write
from cluster.errors import Changed, OutcomeUnknown, QuireError, StoreRefusal

STALE = StoreRefusal(errno.ESTALE, "changed")


async def test_the_last_try_may_succeed():
    assert await read_modify_write(AsyncMock(side_effect=[STALE, STALE, "written"]), tries=3) == "written"


@pytest.mark.parametrize("exhausted", [None, Changed(CONTENDED)])
async def test_the_tries_are_limited(exhausted):
    attempt = AsyncMock(side_effect=STALE)
    with pytest.raises(QuireError) as raised:
        await read_modify_write(attempt, exhausted, tries=3, pause_max_s=0.001)
    assert (raised.value, attempt.await_count) == (exhausted or STALE, 3)


@pytest.mark.parametrize("error", [StoreRefusal(errno.ENOSPC, "full"), OutcomeUnknown("timed out", "1")])
async def test_other_errors_are_not_retried(error):
    with pytest.raises(type(error)):
        await read_modify_write(AsyncMock(side_effect=[error, "written twice"]))
