"""The Ceph page follows the daemon's events, over real daemons with the simulated Ceph."""

import asyncio

import pytest
from channels.layers import get_channel_layer
from channels.testing import WebsocketCommunicator

from cluster.ceph.maps import Daemon
from cluster.model import Change, ClusterState
from datacenter.live import render, topics
from datacenter.live.snapshot import Snapshot
from datacenter.routing import sockets
from datacenter.web.forward import Forwarder
from tests.datacenter.ceph_rig import rig as rig
from tests.datacenter.websocket_line import HOST, OWN
from tests.node.ceph.rig import WAIT_S


@pytest.mark.parametrize(("event", "is_due"), [("ceph", True), ("node", False)])
def test_the_topic_runs_for_cephs_events_and_not_for_metrics(event, is_due):
    snapshot = Snapshot("source", 1, ClusterState("alpha"))
    pushed = render.difference(snapshot, snapshot, [Change(1, event, {}, 0.0)])
    subscription = topics.Subscription(topics.registered()["ceph"], "overview", None)
    subscription._changed.clear()
    subscription.notify(metrics_only=pushed.metrics_only, subjects=pushed.subjects)
    assert pushed.metrics_only and subscription._changed.is_set() == is_due


@pytest.mark.slow
async def test_an_operations_progress_and_a_failure_are_pushed(rig, monkeypatch):
    async def pushed(words):
        async with asyncio.timeout(WAIT_S):
            while words not in await socket.receive_from(WAIT_S):
                await socket.send_json_to({"seen": 1})

    async def install_once_shown(log):
        await pushed("/operation/cancel")
        await install(log)

    install, publisher = rig["beta"].ceph.host.install, rig["alpha"].publisher
    monkeypatch.setattr(rig["beta"].ceph.host, "install", install_once_shown)
    forwarder = Forwarder(get_channel_layer(), publisher.source)
    publisher.subscribe(forwarder.offer)
    forwarder.start()
    cookie = rig.root.client.cookies.output(header="").strip().encode()
    socket = WebsocketCommunicator(sockets, "/live", [(b"host", HOST), (b"origin", OWN), (b"cookie", cookie)])
    try:
        assert (await socket.connect(WAIT_S))[0]
        await socket.send_json_to({"topics": ["ceph/services/"]})
        await pushed("/cluster/deploy")
        await rig.deploy()
        await pushed("In quorum")
        await rig["beta"].ceph.host.stop(Daemon("mon", "beta"))
        await pushed("Out of quorum")
    finally:
        await socket.disconnect(timeout=WAIT_S)
        await forwarder.stop()
