"""A program that has answered is asked again; one that hung or ended is not."""

import pytest

from cluster.errors import Unavailable
from cluster.process.pool import ProcessPool


async def test_questions_in_a_row_share_a_process_until_it_hangs_or_ends() -> None:
    apart = ProcessPool()

    async def ask(line: bytes, timeout_s: float = 30):
        return await apart.ask("/bin/sh", timeout_s=timeout_s, line=line, environment={}, on_progress=pytest.fail)

    first = await ask(b"echo $$")
    assert await ask(b"echo $$") == first
    with pytest.raises(Unavailable):
        await ask(b"read never", timeout_s=0.05)
    assert (await ask(b"echo gone >&2; exit 3")).stderr == "gone"
    assert (await ask(b"echo $$")).output not in (b"", first.output)
    await apart.close()
