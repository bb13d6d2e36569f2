"""Migrating a VM that has a local device."""

from pathlib import Path

import pytest

from cluster.errors import Conflict
from cluster.guests.config import parse
from cluster.node.migration.planning import Wish
from tests.node.guests.pair import ROOT, Pair


async def test_only_root_can_force_it_and_only_offline(tmp_path: Path) -> None:
    pair = Pair(tmp_path)
    alpha, forced = pair.nodes["alpha"].guests, Wish(100, "beta", force=True)
    await alpha.files.create(100, parse(b"memory: 64\nusb0: host=1-2\n"), ROOT)

    async def check_refused(wish: Wish) -> None:
        with pytest.raises(Conflict, match="usb0 is a local device"):
            await alpha.migration.departure.begin(wish, wish.user)

    await check_refused(Wish(100, "beta"))
    await check_refused(Wish(100, "beta", user="alice@pve", force=True))
    await alpha.hypervisor.start(100, "<domain><memory>64</memory></domain>")
    await check_refused(forced)
    await alpha.hypervisor.stop(100)
    assert await pair.nodes["alpha"].outcome(await alpha.migration.departure.begin(forced, ROOT)) == "OK"
    assert pair.nodes["beta"].guests.files.here(100).config.main["usb0"] == "host=1-2"
    await pair.close()
