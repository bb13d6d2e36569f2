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
_NOTHING_LOOKED_AT = b"nothing was looked at yet"


class HeldConfiguration:
    """`document` is None where nothing is known; `own` is this node's entry in it, also under a misspelt name. `fault`
    says in a sentence what is wrong with the committed file."""

    def __init__(self, name: str, node_id: int, read_own_copy: Callable[[], bytes | None]) -> None:
        self._name, self._node_id, self._read_own_copy = name, node_id, read_own_copy
        self._text: bytes | None = _NOTHING_LOOKED_AT
        self.document: conf.Document | None = None
        self.own: Node | None = None
        self.fault = ""

    def look(self, text: bytes | None) -> None:
        """`text` is the committed file, None where a member's store has none."""
        if text is self._text:
            return
        self._text = text
        before = self.document or self._own_copy()
        try:
            self.document = members_of(text)
            self.fault = joined(Message("corosync.conf: {note}", note=note) for note in self.document.notes)
        except InvalidInput as error:
            self.document = before
            meanwhile = (
                Message(
                    "Version {version} stays in effect until the file is fixed.", version=self.document.config_version
                )
                if self.document
                else Message("The file is ignored until it is fixed.")
            )
            self.fault = joined((error.message, meanwhile))
        self.own = self._entry(self.document, before)
        if self.fault:
            log.error("%s", self.fault)

    def _entry(self, document: conf.Document | None, before: conf.Document | None) -> Node | None:
        """By this node's name; where no entry has that, the one with its number and the addresses it had. A number
        alone may be another node's by now."""
        if document is None or before is None:
            return document.node(self._name) if document is not None else None
        had, has = (self._numbered(one) for one in (before, document))
        same = has is not None and had is not None and has.links == had.links
        return document.node(self._name) or (has if same else None)

    def _numbered(self, document: conf.Document) -> Node | None:
        return next((node for node in document.nodes() if node.node_id == self._node_id), None)

    def _own_copy(self) -> conf.Document | None:
        try:
            return members_of(self._read_own_copy())
        except InvalidInput:
            return None


def members_of(text: bytes | None) -> conf.Document:
    """A corosync.conf that says whose members who is. Raises `InvalidInput`."""
    if text is None:
        raise InvalidInput(Message("The cluster's corosync.conf is missing."))
    document = conf.parse(text)
    if not document.nodes() or not document.cluster_name:
        raise InvalidInput(Message("corosync.conf has no cluster name or no nodes."))
    return document
