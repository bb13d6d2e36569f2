"""The quorum device of a corosync.conf: read, put in, taken out. The version stays; who changes raises it.

Corosync has one device at most. With ffsplit it has one vote, for an even number of nodes; with lms it has one vote
less than there are nodes, which corosync reckons itself, so none is written. When which is right is decided in
`cluster/membership/votes/witness_rule.py`. TLS is required: with `on` corosync-qdevice goes on in plain text where the
witness offers none.
"""

from __future__ import annotations

from collections.abc import Iterator

from cluster.corosync.conf.document import Document, Section
from cluster.message import Message

ALGORITHMS = ("ffsplit", "lms")
DEFAULT_ALGORITHM = "ffsplit"  # corosync-qdevice(8)
AGAINST_A_DEVICE = ("two_node", "auto_tie_breaker", "last_man_standing", "allow_downscale")  # votequorum(5)


def device_of(document: Document) -> Section | None:
    """The device section that names a model; corosync ignores one without."""
    quorum = document.root.only("quorum")
    device = quorum.only("device") if quorum is not None else None
    return device if device is not None and device.get("model") else None


def device_errors(document: Document) -> Iterator[str]:
    """Why the device of this document cannot do its part: corosync would not start with it, or a side could be quorate
    that has fewer nodes. `corosync -t` sees none of it."""
    quorum, device = document.root.only("quorum"), device_of(document)
    if quorum is None or device is None:
        return
    against = [key for key in AGAINST_A_DEVICE if quorum.get(key, "0") != "0"]
    if against:
        yield Message("corosync does not support a QDevice together with {options}.", options=", ".join(against))
    nodes, own = document.nodes(), device.get("votes")
    algorithm = (device.only("net") or Section()).get("algorithm", DEFAULT_ALGORITHM)
    uneven = next((node for node in nodes if node.votes != 1), None)
    if uneven is not None and (algorithm == "ffsplit" or not own):
        yield Message(
            "{name} has {votes} votes, but with a QDevice every node needs exactly one.",
            name=uneven.name,
            votes=uneven.votes,
        )
    expected = quorum.get("expected_votes")
    if expected and (not own.isdecimal() or expected != str(sum(node.votes for node in nodes) + int(own))):
        yield Message(
            "expected_votes is set to {expected}, but with a QDevice corosync must calculate it. Remove that line.",
            expected=expected,
        )


def with_device(document: Document, host: str, algorithm: str) -> Document:
    """The one device is this witness."""
    net = Section.of({"algorithm": algorithm, "host": host, "tls": "required"})
    device = Section.of({"model": "net"} | ({"votes": "1"} if algorithm == "ffsplit" else {}), [("net", net)])
    return _with(document, (device,))


def without_device(document: Document) -> Document:
    return _with(document, ())


def _with(document: Document, devices: tuple[Section, ...]) -> Document:
    quorum = document.root.only("quorum") or Section()
    return Document(document.root.with_sections("quorum", [quorum.with_sections("device", devices)]))
