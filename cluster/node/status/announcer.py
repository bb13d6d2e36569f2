"""Announces this node's name, address, certificate and store health to the other nodes."""

from __future__ import annotations

from cluster.node.certificates.served import ServedCertificate
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.status.cluster_state import Self
from cluster.node.status.messages import Announcement, Trouble
from cluster.node.status.sender import StatusSender
from cluster.node.store import catch_up
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore
from cluster.version import VERSION


def own_contact(options: Options, served: ServedCertificate) -> str:
    """Where other nodes fetch this node's history."""
    return catch_up.contact_of(options.address, options.port, served.fingerprint)


def contact_of(board: Board, node_id: int) -> str:
    node = board.card(node_id).announcement
    return catch_up.contact_of(node.address, node.port, node.fingerprint) if node is not None else ""


class Announcer:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        served: ServedCertificate,
        health: StoreHealth,
        sender: StatusSender,
        board: Board,
    ) -> None:
        self._options, self._store, self._served, self._health, self._sender = options, store, served, health, sender
        board.member_joined.connect(self._announce)
        served.changed.connect(self._announce)
        health.changed.connect(lambda _trouble: self._announce())

    def myself(self) -> Self:
        return Self(
            self._options.name,
            self._store.replica.node_id,
            self._options.address,
            self._served.fingerprint,
            self._health.trouble,
            VERSION,
            self._served.ends_s,
            self._store.document() is None or self._store.is_listed,
        )

    def _announce(self) -> None:
        options, served = self._options, self._served
        if self._store.is_open:
            self._store.replica.contact = own_contact(options, served)
        if fingerprint := served.fingerprint:
            self._sender.send(
                Announcement(options.name, options.address, options.port, fingerprint, VERSION, served.ends_s)
            )
            self._sender.send(Trouble(self._health.trouble))
