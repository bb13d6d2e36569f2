"""Reads link and totem statistics from corosync. The calls block; run them through `bounded`."""

from __future__ import annotations

from collections.abc import Collection
from itertools import groupby

from cluster.corosync.cfg import Cfg, KnetLink
from cluster.corosync.statistics import Statistics
from cluster.engine.base import LinkCount, LinkStats
from cluster.errors import CorosyncError
from cluster.model import TotemState


class LinkReader:
    """Keeps its connections open, because connecting costs corosync more than the requests. Not thread-safe."""

    def __init__(self) -> None:
        self._cfg = Cfg()
        try:
            self._statistics = Statistics()
        except BaseException:
            self._cfg.close()
            raise

    def close(self) -> None:
        self._statistics.close()
        self._cfg.close()

    def read(self, wanted: Collection[tuple[int, int]]) -> LinkStats:
        """Raises CorosyncError. A busy corosync refuses only `statistics` requests, so one precedes those to `cfg`."""
        statistics, number = self._statistics, self._statistics.number
        totem = TotemState(
            number("stats.srp.mcast_retx"), number("stats.srp.mtt_rx_token"), number("stats.pg.msg_queue_avail")
        )
        links: list[LinkCount] = []
        for peer, pairs in groupby(sorted(wanted), key=lambda pair: pair[0]):
            known = {link.number: link for link in links_to(self._cfg, peer)}
            links += [_read_link(statistics, peer, known[link]) for _, link in pairs if link in known]
        return LinkStats(tuple(links), totem)


def links_to(cfg: Cfg, peer_id: int) -> tuple[KnetLink, ...]:
    """Empty for a node that is not in corosync's loaded configuration yet. Raises CorosyncError."""
    try:
        return cfg.node_status(peer_id).links
    except CorosyncError as error:
        if error.status in ("CS_ERR_NOT_EXIST", "CS_ERR_FAILED_OPERATION"):
            return ()
        raise


def _read_link(statistics: Statistics, peer_id: int, link: KnetLink) -> LinkCount:
    prefix = f"stats.knet.node{peer_id}.link{link.number}"

    def counter(name: str) -> int:
        return statistics.number(f"{prefix}.{name}") or 0

    samples = counter("latency_samples")
    return LinkCount(
        peer_id,
        link.number,
        link.connected,
        counter("latency_ave") if samples else None,
        counter("latency_max") if samples else None,
        samples,
        counter("tx_ping_packets"),
        counter("rx_pong_packets"),
        counter("tx_total_retries"),
        counter("down_count"),
        link.mtu,
        link.destination,
    )
