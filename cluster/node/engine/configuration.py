"""The corosync.conf in effect: the committed one, or the last valid one while that is invalid.

A broken or missing file never makes a member standalone. After a restart, the fallback is the host's own copy.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from cluster.corosync import conf
from cluster.errors import InvalidInput
from cluster.message import Message, joined
from cluster.model import Node

log = logging.getLogger(__name__)
_NOT_LOADED = b"not loaded yet"


class ActiveConfiguration:
    def __init__(self, name: str, node_id: int, read_own_copy: Callable[[], bytes | None]) -> None:
        self._name, self._node_id, self._read_own_copy = name, node_id, read_own_copy
        self._text: bytes | None = _NOT_LOADED
        self.document: conf.Document | None = None
        self.own: Node | None = None  # this node's entry
        self.fault = ""  # the problem with the committed file, if any

    def update(self, text: bytes | None) -> None:
        """`text` is the committed file, or None if it is missing."""
        if text is self._text:
            return
        self._text = text
        previous = self.document or self._own_copy()
        try:
            self.document = parse_cluster(text)
            self.fault = joined(Message("corosync.conf: {note}", note=note) for note in self.document.notes)
        except InvalidInput as error:
            self.document = previous
            fallback = Message("The file is ignored until it is fixed.")
            if previous:
                version = previous.config_version
                fallback = Message("Version {version} stays in effect until the file is fixed.", version=version)
            self.fault = joined((error.message, fallback))
        self.own = self._entry(self.document, previous)
        if self.fault:
            log.error("%s", self.fault)

    def _entry(self, document: conf.Document | None, previous: conf.Document | None) -> Node | None:
        """Match by name, or after a typo in it by ID and addresses. The ID alone may have been reassigned."""
        if document is None or previous is None:
            return document.node(self._name) if document is not None else None
        old, new = (self._by_id(each) for each in (previous, document))
        same = new is not None and old is not None and new.links == old.links
        return document.node(self._name) or (new if same else None)

    def _by_id(self, document: conf.Document) -> Node | None:
        return next((node for node in document.nodes() if node.node_id == self._node_id), None)

    def _own_copy(self) -> conf.Document | None:
        try:
            return parse_cluster(self._read_own_copy())
        except InvalidInput:
            return None


def parse_cluster(text: bytes | None) -> conf.Document:
    """Parse a corosync.conf, which must have a cluster name and nodes. Raises `InvalidInput`."""
    if text is None:
        raise InvalidInput(Message("The cluster's corosync.conf is missing."))
    document = conf.parse(text)
    if not document.nodes() or not document.cluster_name:
        raise InvalidInput(Message("corosync.conf has no cluster name or no nodes."))
    return document
