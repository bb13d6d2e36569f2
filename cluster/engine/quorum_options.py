"""Parses the quorum section of corosync.conf. Like corosync, it ignores a number that is invalid."""

from __future__ import annotations

import re

from cluster.corosync.conf import Document
from cluster.corosync.conf.device_edits import DEFAULT_ALGORITHM
from cluster.corosync.conf.document import Section
from cluster.health.what_if.quorum import Options
from cluster.health.what_if.witness import Witness

NODE_IDS = re.compile(r"[0-9]{1,9}(?: +[0-9]{1,9})*")


def quorum_options(document: Document) -> Options:
    section = document.root.only("quorum") or Section()
    wait_for_all = section.get("wait_for_all")
    return Options(
        two_node=section.get("two_node") == "1",
        wait_for_all=wait_for_all == "1" if wait_for_all else None,
        expected_votes=_number(section.get("expected_votes")),
        qdevice_votes=_device_votes(section, len(document.nodes())),
        auto_tie_breaker=_tie_breaker(section) if section.get("auto_tie_breaker") == "1" else "",
        last_man_standing=section.get("last_man_standing") == "1",
    )


def witness_of(document: Document) -> Witness | None:
    """The configured QDevice, if any."""
    section = document.root.only("quorum") or Section()
    device = section.only("device")
    if device is None or not quorum_options(document).has_qdevice:
        return None
    net = device.only("net") or Section()
    return Witness(net.get("host"), net.get("algorithm", DEFAULT_ALGORITHM), net.get("tie_breaker", "lowest"))


def _device_votes(section: Section, nodes: int) -> int:
    """Defaults to one vote less than the number of nodes."""
    device = section.only("device")
    if device is None or not device.get("model"):
        return 0
    votes = _number(device.get("votes"))
    return nodes - 1 if votes is None else votes


def _tie_breaker(section: Section) -> str:
    value = section.get("auto_tie_breaker_node", "lowest").strip()
    return value if value == "highest" or NODE_IDS.fullmatch(value) else "lowest"


def _number(text: str) -> int | None:
    return int(text) if text.isdecimal() and len(text) < 10 else None
