"""Reads corosync's status over new connections, so that it works without a started engine. The calls block.

Every key costs one request, and a link has about fifty, so only the displayed keys are read.
"""

from __future__ import annotations

import re
import select
from collections.abc import Iterable
from contextlib import closing

from cluster.corosync.bounded import Unanswered
from cluster.corosync.cfg import Cfg
from cluster.corosync.cmap import Cmap, Map
from cluster.corosync.conf import encrypts
from cluster.corosync.quorum import QuorumNotice, QuorumTracker
from cluster.corosync.votequorum import CASTS_VOTE, QDEVICE, Votequorum
from cluster.engine.base import EngineStatus, LinkStatus, LoadedConfig
from cluster.engine.corosync_links import links_to

FIRST_NOTICE_MS = 3000
_NODE_ID_KEY = re.compile(r"nodelist\.node\.\d+\.nodeid")  # cmap_keys(7)


def read_status() -> EngineStatus:
    """Raises Unavailable if corosync is stopped or busy."""
    with closing(Cmap()) as cmap:
        configuration = _loaded_config(cmap)
        nodes = [cmap.number(key) or 0 for key in cmap.keys("nodelist.node.") if _NODE_ID_KEY.fullmatch(key)]
    with closing(Cfg()) as cfg, closing(Cmap(Map.STATISTICS)) as statistics:
        node_id = cfg.local_node_id()
        links = read_links(cfg, statistics, sorted({*nodes} - {node_id}))
    notice = _current_quorum()
    with closing(Votequorum()) as votequorum:
        info = votequorum.info()
        infos = votequorum.infos(notice.nodes)
        votes = {node_id: each.votes for node_id, each in infos.items()}
        devices = {node_id: each.device for node_id, each in infos.items()} if info.qdevice_name else None
        if info.qdevice_name:
            votes[QDEVICE] = info.qdevice_votes if info.flags & CASTS_VOTE else 0
    return EngineStatus(
        running=True,
        node_id=node_id,
        ring=notice.ring,
        nodes=notice.nodes,
        quorum=info.as_quorum(),
        votes=votes,
        links=links,
        devices=devices,
        device_votes=info.qdevice_votes,
        configuration=configuration,
    )


def read_loaded_config() -> LoadedConfig:
    with closing(Cmap()) as cmap:
        return _loaded_config(cmap)


def _loaded_config(cmap: Cmap) -> LoadedConfig:
    def totem(key: str, default: str) -> str:
        value = cmap.get(f"totem.{key}")
        return default if value is None else str(value)

    return LoadedConfig(cmap.number("totem.config_version") or 0, encrypts(totem), totem("cluster_name", ""))


def read_links(cfg: Cfg, statistics: Cmap, peers: Iterable[int]) -> tuple[LinkStatus, ...]:
    """A link's latency is None until it has been measured."""
    return tuple(
        LinkStatus(
            peer,
            link.number,
            link.connected,
            statistics.number(f"stats.knet.node{peer}.link{link.number}.latency_ave") or None,
        )
        for peer in peers
        for link in links_to(cfg, peer)
    )


def _current_quorum() -> QuorumNotice:
    with closing(QuorumTracker()) as tracker:
        poll = select.poll()
        poll.register(tracker.fd(), select.POLLIN)
        # Skip the node list notification, which precedes the quorum notification.
        while poll.poll(FIRST_NOTICE_MS):
            for notice in tracker.dispatch(8):
                if isinstance(notice, QuorumNotice):
                    return notice
    raise Unanswered(f"corosync did not report its membership within {FIRST_NOTICE_MS / 1000:g} s")
