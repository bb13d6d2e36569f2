"""How the cluster's witness stands, in a word and a sentence. Pure: a `ClusterState` in, text out."""

from __future__ import annotations

from django.utils.translation import gettext, gettext_noop, ngettext

from cluster.health.summary import Health
from cluster.model import ClusterState, WitnessState
from datacenter.language.translation import translate

ALGORITHMS = {
    "ffsplit": gettext_noop("Fifty-fifty split (ffsplit)"),
    "lms": gettext_noop("Last man standing (lms)"),
}
# As corosync-qdevice says how its connection stands.
STATES = {
    "": gettext_noop("Not running"),
    "Connected": gettext_noop("Connected"),
    "Connecting": gettext_noop("Connecting"),
    "Connect failed": gettext_noop("Connection failed"),
    "Disconnected": gettext_noop("Disconnected"),
}


def standing(cluster: ClusterState) -> Health:
    """The one thing to know about the witness."""
    witness = cluster.witness
    if witness is None or not witness.host:
        return Health("plain", gettext("Not configured"), translate(witness.advice) if witness is not None else "")
    host = witness.host
    if witness.resting:
        sentence = gettext("{host} has no vote while the node count is odd.")
        return Health("plain", gettext("Inactive"), sentence.format(host=host))
    apart = [name for name, seen in witness.seen if not seen.connected]
    if not witness.connected:
        sentence = gettext("No node can reach {host}.").format(host=host)
        return Health("bad", gettext("Disconnected"), f"{sentence} {_votes(witness)}")
    if apart:
        sentence = gettext("Not connected: {nodes}.").format(nodes=", ".join(apart))
        return Health("warning", gettext("Degraded"), f"{sentence} {_votes(witness)}")
    if plain := [name for name, seen in witness.seen if seen.tls is False]:
        sentence = gettext("The connection from {nodes} to {host} does not use TLS and could be intercepted.")
        return Health("warning", gettext("Not encrypted"), sentence.format(nodes=", ".join(plain), host=host))
    return Health("good", gettext("Connected"), f"{_votes(witness)} {translate(witness.advice)}".strip())


def tls_active(witness: WitnessState) -> bool | None:
    """Of every node's line to it; None while that is not known of any."""
    known = [seen.tls for _, seen in witness.seen if seen.tls is not None]
    return all(known) if known else None


def _votes(witness: WitnessState) -> str:
    if not witness.votes:
        return gettext("It does not vote for this partition.")
    sentence = ngettext("It provides {number} vote.", "It provides {number} votes.", witness.votes)
    return sentence.format(number=witness.votes)
