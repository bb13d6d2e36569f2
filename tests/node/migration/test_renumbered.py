"""A guest that an import has renumbered can migrate once it has its own copy of each disk."""

import contextlib

import pytest

from cluster.errors import Conflict
from cluster.guests.config import parse
from cluster.node.migration.planning import Wish
from tests.node.guests.pair import ROOT, Pair

DATA = b"data" * 1024


async def test_the_refusal_names_a_fix_that_works(tmp_path) -> None:
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback((pair := Pair(tmp_path)).close)
        alpha, beta = pair.nodes.values()
        (alpha.images["local"] / "700").mkdir(parents=True)
        (alpha.images["local"] / "700/vm-700-disk-0.raw").write_bytes(DATA)
        await alpha.guests.files.create(100, parse(b"scsi0: local:700/vm-700-disk-0.raw\n"), ROOT)
        migrate = alpha.guests.migration.departure.begin
        with pytest.raises(Conflict, match=r"is named after another guest ID \(700\)\. Move the disk"):
            await migrate(Wish(100, "beta"), ROOT)
        assert await alpha.outcome(alpha.guests.disk_moves.to_storage(100, "scsi0", "local", "raw", ROOT, True)) == "OK"
        assert await alpha.outcome(await migrate(Wish(100, "beta"), ROOT)) == "OK"
        assert (beta.images["local"] / "100/vm-100-disk-0.raw").read_bytes() == DATA
