"""A simulated Ceph cluster behind the site."""

import pytest

from datacenter import gateway
from tests.cast import ALICE
from tests.datacenter.reader import Reader
from tests.node.alone import Alone
from tests.node.ceph.rig import ROOT, cluster


@pytest.fixture
async def rig(made_trio, tmp_path, settings):
    async with cluster(made_trio, tmp_path) as started:
        node = Alone(started["alpha"])
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        await node.write("user.cfg", f"user:{ALICE}:1:0::::::\nacl:1:/:{ALICE}:PVEAuditor:\n")
        started.root, started.auditor = Reader(node, ROOT), Reader(node, ALICE)
        yield started
        await gateway.client().close()
